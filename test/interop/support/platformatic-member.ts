/** Prints the values of a topic until it reads a line. Arguments: bootstrap, topic (also the group), protocol. */
import { Consumer, stringDeserializers } from '@platformatic/kafka'

const [bootstrap, topic, groupProtocol] = process.argv.slice(2)
const consumer = new Consumer({
  clientId: 'platformatic',
  bootstrapBrokers: bootstrap.split(','),
  groupId: topic,
  groupProtocol,
  deserializers: stringDeserializers,
})
const stream = await consumer.consume({
  topics: [topic],
  mode: 'committed',
  fallbackMode: 'earliest',
  maxWaitTime: 100,
})
stream.on('data', ({ value }) => console.log(value))
process.stdin.once('data', async () => {
  await consumer.close(true)
  process.exit(0)
})
