// Logs in as alice with each MECHANISM:SECRET argument and prints the outcomes.
const { Kafka, logLevel } = require('kafkajs')

async function main() {
  for (const attempt of process.argv.slice(2)) {
    const [mechanism, password] = attempt.split(':')
    const sasl = { mechanism, username: 'alice', password, oauthBearerProvider: async () => ({ value: password }) }
    const admin = new Kafka({ brokers: [process.env.BOOTSTRAP], sasl, retry: { retries: 0 }, logLevel: logLevel.NOTHING }).admin()
    try {
      await admin.connect()
      await admin.listTopics()
      console.log(attempt, 'accepted')
    } catch (error) {
      console.log(attempt, 'refused', error.message)
    }
    await admin.disconnect()
  }
}

main()
