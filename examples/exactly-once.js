// Consume, transform and produce exactly once with kafkajs: every transfer becomes a debit and a credit.
//
//   node examples/exactly-once.js [HOST:PORT,...]
//   echo '{"id":1,"from":"ada","to":"bob","amount":5}' | sluice produce transfers
//   sluice consume ledger --from-beginning --isolation-level read_committed
//
// The entries and the input offset commit in one transaction. After any error the process exits. Its successor fences it,
// which aborts the open transaction, and continues from the committed offset.
import { Kafka, logLevel, Partitioners } from 'kafkajs'

const GROUP = 'bookkeeper'
const kafka = new Kafka({
  brokers: (process.argv[2] ?? 'localhost:9092').split(','),
  logLevel: logLevel.NOTHING,
})
const producer = kafka.producer({
  transactionalId: GROUP,
  maxInFlightRequests: 1,
  createPartitioner: Partitioners.DefaultPartitioner,
})
const consumer = kafka.consumer({
  groupId: GROUP,
  sessionTimeout: 6000,
  heartbeatInterval: 1000,
  maxWaitTimeInMs: 500,
})

function exit(error) {
  console.error(error.message)
  process.exit(1)
}

function entriesOf(message) {
  const { id, from, to, amount } = JSON.parse(message.value)
  return [
    { key: from, value: JSON.stringify({ id, account: from, amount: -amount }) },
    { key: to, value: JSON.stringify({ id, account: to, amount }) },
  ]
}

async function book(transaction, { topic, partition, messages }) {
  const entries = messages.flatMap(entriesOf)
  // One key per send. When kafkajs retries a send that spans several brokers, it can skip or repeat a partition.
  for (const key of new Set(entries.map((entry) => entry.key)))
    await transaction.send({ topic: 'ledger', messages: entries.filter((entry) => entry.key === key) })
  const offset = String(BigInt(messages.at(-1).offset) + 1n)
  await transaction.sendOffsets({
    consumerGroupId: GROUP,
    topics: [{ topic, partitions: [{ partition, offset }] }],
  })
  await transaction.commit()
}

// kafkajs fences the previous process when the first transaction begins. That must precede reading the offsets, because it
// does not request stable ones.
await producer.connect()
await (await producer.transaction()).abort()

// kafkajs also goes back to the committed offsets when it rejoins the group, which is safe because batches run one at a time.
consumer.on(consumer.events.CRASH, ({ payload }) => exit(payload.error))
await consumer.connect()
await consumer.subscribe({ topic: 'transfers', fromBeginning: true })
await consumer.run({
  autoCommit: false,
  eachBatch: ({ batch }) =>
    producer
      .transaction()
      .then((transaction) => book(transaction, batch))
      .catch(exit),
})
