// The two registry clients for JavaScript, each over KafkaJS.
// Usage: client.js kafkajs|confluent write|read JOB; clients_test.go describes both.
const fs = require('node:fs')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

const [library, action, jobText] = process.argv.slice(2)
const job = JSON.parse(jobText)
const subject = `${job.topic}-value`

function kafkajsCodec() {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
  const registry = new SchemaRegistry({ host: job.registry })
  return {
    async encode({ text, document }) {
      const { id } = await registry.register({ type: job.type, schema: text, references: job.references }, { subject })
      return registry.encode(id, document)
    },
    decode: value => registry.decode(value),
  }
}

function confluentCodec() {
  // The package's index also loads the SDKs of three clouds, for encryption.
  const load = name => require(`@confluentinc/schemaregistry/dist/${name}`)
  const { SerdeType, HeaderSchemaIdSerializer } = load('serde/serde')
  const { createFileRegistry, createMutableRegistry, fromBinary, fromJson } = require('@bufbuild/protobuf')
  const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
  const name = { AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }[job.type]
  const serde = load(`serde/${name.toLowerCase()}`)
  const client = new (load('schemaregistry-client').SchemaRegistryClient)({ baseURLs: [job.registry] })
  const framing = job.header ? { schemaIdSerializer: HeaderSchemaIdSerializer } : {}
  const serializer = config => new serde[`${name}Serializer`](client, SerdeType.VALUE, { ...config, ...framing })
  const withoutProtobufKeys = (key, value) => (key.startsWith('$') || value === '' ? undefined : value)
  return {
    async encode({ text, descriptors, document }, headers) {
      if (job.type === 'PROTOBUF') {
        const order = createFileRegistry(fromBinary(FileDescriptorSetSchema, fs.readFileSync(descriptors))).getMessage('shop.Order')
        const config = { autoRegisterSchemas: true, registry: createMutableRegistry(order) }
        return serializer(config).serialize(job.topic, fromJson(order, document), headers)
      }
      const id = await client.register(subject, { schemaType: job.type, schema: text, references: job.references })
      return serializer({ useSchemaId: id, validate: true }).serialize(job.topic, document, headers)
    },
    async decode(value, headers) {
      const decoded = await new serde[`${name}Deserializer`](client, SerdeType.VALUE, {}).deserialize(job.topic, value, headers)
      return JSON.parse(JSON.stringify(decoded, withoutProtobufKeys))
    },
  }
}

async function write(kafka, codec) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  for (const version of job.versions) {
    const headers = {}
    try {
      await producer.send({ topic: job.topic, messages: [{ value: await codec.encode(version, headers), headers }] })
    } catch (error) {
      if (!error.status) throw error
      console.log('refused', error.status)
    }
  }
  await producer.disconnect()
}

async function read(kafka, codec) {
  const consumer = kafka.consumer({ groupId: job.topic, maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic: job.topic, fromBeginning: true })
  const messages = []
  await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => messages.push(message) === job.records && resolve() }).catch(reject)
  })
  await consumer.disconnect()
  for (const { value, headers } of messages) console.log(JSON.stringify(await codec.decode(value, headers)))
}

const kafka = new Kafka({ brokers: [job.bootstrap], logLevel: logLevel.NOTHING })
const run = { write, read }[action]
run(kafka, { kafkajs: kafkajsCodec, confluent: confluentCodec }[library]()).catch(error => {
  console.error(error)
  process.exit(1)
})
