/** What must work under the fake timers of any test runner. Each scenario calls `onStarted` once its cluster runs. */
const assert = require('node:assert/strict')

async function roundTrip(client) {
  await client.producer({ lingerMs: 5 }).send('t', { value: 'v' })
  const [{ records }] = await client.consumer({ groupId: 'g', topics: ['t'] }).poll()
  await client.close()
  assert.equal(String(records[0].value), 'v')
}

module.exports = {
  async stockKafkajs({ startCluster, Kafka }, onStarted) {
    const cluster = await startCluster({ topics: ['t'] })
    onStarted()
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: 0 })
    const producer = kafka.producer()
    await producer.connect()
    await producer.send({ topic: 't', messages: [{ value: 'v' }] })

    const consumer = kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 20 })
    await consumer.subscribe({ topic: 't', fromBeginning: true })
    const { message } = await new Promise((resolve) =>
      consumer.run({ eachMessage: async (one) => resolve(one) }),
    )
    await Promise.all([producer.disconnect(), consumer.disconnect()])
    await cluster.close()
    assert.equal(String(message.value), 'v')
  },

  async securedCluster({ startCluster, Client }, onStarted) {
    const cluster = await startCluster({ nodes: 3, topics: ['t'], tls: true, users: { ann: 'secret' } })
    onStarted()
    await cluster.advance('1s')
    const { brokers, ...security } = cluster.clientOptions('ann')
    await roundTrip(new Client({ bootstrap: brokers, ...security }))
    await cluster.close()
  },

  async restartOnDisk({ startCluster, Client }, onStarted) {
    const cluster = await startCluster({ topics: ['t'], storage: 'directory' })
    onStarted()
    await cluster.restart(1)
    await roundTrip(new Client({ bootstrap: cluster.bootstrap }))
    await cluster.close()
  },

  async simulation({ startSimulation, Client }, onStarted) {
    const cluster = await startSimulation({ topics: ['t'] })
    onStarted()
    await cluster.settled(roundTrip(new Client(cluster.client())))
    await cluster.close()
  },
}
