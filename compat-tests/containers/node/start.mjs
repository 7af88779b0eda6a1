// Starts the image with Testcontainers for Node. ../testcontainers_test.go describes the protocol.
import { text } from 'node:stream/consumers'
import { KafkaContainer } from '@testcontainers/kafka'
import { RedpandaContainer } from '@testcontainers/redpanda'

const [image, mode] = process.argv.slice(2)
// Podman 4.3 reports the image's exposed ports as bindings, and the library waits for all of those.
const kafka = () => new KafkaContainer(image).withExposedPorts(9092, 9644)
const container = mode === 'redpanda' ? new RedpandaContainer(image) : kafka()
if (mode === 'kraft') container.withKraft()
const started = await container.start()
console.log(`bootstrap ${started.getHost()}:${started.getMappedPort(mode === 'redpanda' ? 9092 : 9093)}`)
await text(process.stdin)
await started.stop()
