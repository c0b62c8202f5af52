// The clients of README.md with KafkaJS.
const readline = require('node:readline')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

async function producer(kafka) {
  const client = kafka.producer()
  await client.connect()
  return () => client.send({ topic: 'produced', messages: [{ value: 'x' }] })
}

async function consumer(kafka, name) {
  const client = kafka.consumer({ groupId: name })
  let received = 0
  await client.connect()
  await client.subscribe({ topics: ['consumed'], fromBeginning: true })
  await client.run({ eachMessage: async () => received++ })
  return async () => {
    while (received === 0) await sleep(100)
    received = 0
  }
}

// accept returns a handler that ignores one error of Kafka's protocol, also inside another error.
const accept = type => error => {
  if (![error, error.cause, ...(error.errors ?? [])].some(e => e?.type === type)) throw error
}

async function admin(kafka) {
  const client = kafka.admin()
  await client.connect()
  return async () => {
    const topics = await client.listTopics()
    // KafkaJS retries a missing topic for a long time.
    await client.fetchTopicMetadata({ topics: topics.filter(topic => topic === 'consumed') })
    await client.createTopics({ topics: [{ topic: 'refused', numPartitions: 1, replicationFactor: 9 }] })
      .catch(accept('INVALID_REPLICATION_FACTOR'))
  }
}

const roles = { Producer: producer, IdleProducer: producer, Consumer: consumer, Admin: admin }

async function run(name, role, bootstrap) {
  const kafka = new Kafka({ brokers: [bootstrap], clientId: name, logLevel: logLevel.NOTHING }) // It logs each refused connection.
  console.log(`${name} started`)
  for (let work; ; await sleep(1000)) {
    try {
      if (!work) {
        work = await roles[role](kafka, name)
        await sleep(role === 'IdleProducer' ? 3000 : 0)
      }
      await work()
      console.log(`${name} ok`)
    } catch (error) {
      console.log(`${name} failed ${error}`)
    }
  }
}

readline.createInterface({ input: process.stdin }).on('line', line => run(...line.split(' '))).on('close', () => process.exit(0))
