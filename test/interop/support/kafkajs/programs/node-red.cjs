/** A Node-RED flow with the nodes of node-red-contrib-kafkajs, which ask for kafkajs 1 and pass numbers as strings. */
const { mkdtempSync, writeFileSync } = require('node:fs')
const { createServer } = require('node:http')
const { dirname, join } = require('node:path')
const RED = require('node-red')
const { brokers, report, until } = require('./support.cjs')

const shared = { z: 'flow', client: 'client', topic: 'orders' }
const FLOW = [
  { id: 'flow', type: 'tab' },
  {
    id: 'client',
    type: 'kafkajs-client',
    brokers: brokers.join(),
    clientid: 'node-red',
    connectiontimeout: '3000',
    requesttimeout: '25000',
  },
  {
    ...shared,
    id: 'producer',
    type: 'kafkajs-producer',
    acknowledge: 'all',
    responsetimeout: '30000',
    wires: [],
  },
  {
    ...shared,
    id: 'consumer',
    type: 'kafkajs-consumer',
    groupid: 'flow',
    advancedoptions: true,
    frombeginning: true,
    sessiontimeout: '30000',
    maxwaittimeinms: '200',
    autocommitthreshold: '100',
    wires: [['sink']],
  },
  { id: 'sink', z: 'flow', type: 'function', func: 'global.get("received").push(msg)', wires: [] },
]

report(async () => {
  const received = []
  const userDir = mkdtempSync(join(__dirname, 'node-red-'))
  writeFileSync(
    join(userDir, 'flows.json'),
    JSON.stringify(FLOW.map((node) => (node.z ? { ...node, x: 0, y: 0 } : node))),
  )
  RED.init(createServer(), {
    userDir,
    flowFile: 'flows.json',
    nodesDir: dirname(require.resolve('node-red-contrib-kafkajs/package.json')),
    httpAdminRoot: false,
    httpNodeRoot: false,
    telemetry: { enabled: false, updateNotification: false },
    externalModules: {
      autoInstall: false,
      palette: { allowInstall: false },
      modules: { allowInstall: false },
    },
    functionGlobalContext: { received },
  })
  await RED.start()
  await until(() => RED.nodes.getNode('producer')?.ready)

  for (const [index, payload] of ['tea', 'coffee', 'milk', 'water'].entries()) {
    RED.nodes
      .getNode('producer')
      .receive({ payload, key: 'alice', partition: '1', headers: { source: 'web' } })
    await until(() => received.length > index)
  }
  await RED.stop()
  return received.map(({ topic, partition, payload: { key, value, headers, offset } }) => ({
    topic,
    partition,
    key,
    value,
    headers,
    offset,
  }))
})
