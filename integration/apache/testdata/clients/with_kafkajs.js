// The application of README.md with KafkaJS. Usage: node with_kafkajs.js HOST:PORT NAME
const readline = require('node:readline')
const { Kafka } = require('kafkajs')

const [bootstrap, name] = process.argv.slice(2)
const kafka = new Kafka({ brokers: bootstrap.split(',') })
const admin = kafka.admin()
const producer = kafka.producer()
const consumer = kafka.consumer({ groupId: name })

const commands = {
  async brokers() {
    const { brokers } = await admin.describeCluster()
    return brokers.map(b => b.nodeId).join(' ')
  },
  async create(topic) {
    await admin.createTopics({ topics: [{ topic, numPartitions: 4, replicationFactor: 2 }] })
  },
  async describe(topic) {
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
    return topics[0].partitions.filter(p => p.leader >= 0).length
  },
  async produce(value) {
    await producer.send({ topic: name, messages: [{ key: value, value }] })
  },
  async subscribe() {
    await consumer.connect()
    await consumer.subscribe({ topics: [name], fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => console.log(`consumed ${message.value}`) })
  },
}

async function main() {
  await admin.connect()
  await producer.connect()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [command, argument] = line.split(' ')
    try {
      console.log(`reply ok ${(await commands[command](argument)) ?? ''}`)
    } catch (error) {
      console.log(`reply failed ${error}`)
    }
  }
  process.exit(0)
}

main()
