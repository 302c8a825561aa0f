/** The findings of doctor and health about machines, the quorum, clients and backups. */
import assert from 'node:assert/strict'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { KafkajsConnection } from '../../../src/simulation/workload/kafkajs/connection.ts'
import type { Case } from '../follow.ts'
import { NODES } from '../stage.ts'

function lowLimit(covers: string, name: string, value: number, finding: RegExp, remedy: RegExp): Case {
  return {
    covers: [covers],
    batch: 'limits',
    cause: (stage) => stage.limit(2, { [name]: value }),
    report: 'doctor',
    finding,
    remedy,
    follow: (stage, [least]) => stage.limit(2, { [name]: least === 'two' ? 2 : Number(least) }),
  }
}

function wrongClock(covers: string, ids: number[], skewMs: number, finding: RegExp): Case {
  const setSkew = async (stage, ms) => {
    for (const id of ids) {
      // A running node distrusts a clock that jumps.
      if (ids.length > 1) await stage.kill(id)
      stage.node(id).clockErrors.skewMs = ms
    }
    if (ids.length > 1) await stage.settled(stage.simulation.start())
  }
  return {
    covers: [covers],
    on: ['simulated'],
    cause: (stage) => setSkew(stage, skewMs),
    report: 'doctor',
    finding,
    remedy: /^Synchronize the clocks? with NTP/,
    follow: (stage) => setSkew(stage, 0),
  }
}

/** The listeners of a simulated node whose port is published on localhost. */
const published = (id: number) => ({
  listeners: `PLAINTEXT://node-${id}:9092,OUTSIDE://node-${id}:800${id}`,
  'advertised.listeners': `PLAINTEXT://node-${id}:9092,OUTSIDE://localhost:800${id}`,
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
})

async function startBackups(stage, configs = {}) {
  await stage.configure(NODES, { ...stage.backupConfigs, ...configs })
  await stage.until(() => stage.run('sluice backup create'))
}

/** Kafka's API accepts the ACL, as older releases of the CLI did. */
function starredAcl(permission: 'allow' | 'deny'): Case {
  const rule = `--operation read${permission === 'deny' ? ' --deny' : ''}`
  const acl = { principal: 'User:app', operation: 'READ', resourceType: 'group', resourceName: 'billing*' }
  return {
    covers: [`ACLs do not ${permission} what`],
    on: ['simulated'],
    async cause(stage) {
      await stage.settled(stage.client().admin.createAcls([{ ...acl, permission }]))
    },
    simulation: {
      configs: { 'authorizer.class.name': 'StandardAuthorizer', 'super.users': 'User:ANONYMOUS' },
    },
    report: 'doctor',
    finding: new RegExp(`do not ${permission} .*User:app READ on Group:LITERAL:billing\\*`),
    remedy: /with (sluice acl add), with --prefix .* with (sluice acl remove)/,
    async follow(stage, [add, remove]) {
      await stage.run(`${add} app --group billing --prefix ${rule}`)
      await stage.run(`${remove} app --group billing* ${rule} --execute`)
    },
  }
}

/** A kafkajs client keeps writing through node 1. */
const busyGateway: Case = {
  covers: ['too busy as the gateway'],
  on: ['simulated'],
  async cause(stage) {
    await stage.createTopic()
    const { world } = stage.simulation.client('app')
    const connection = new KafkajsConnection(world, 'app', { host: 'node-1', port: 9092 })
    const records = buildBatch([{ key: null, value: null, timestampMs: stage.nowMs }], {
      compression: 'none',
    })
    const topicData = [{ name: stage.topic, partitionData: [{ index: 0, records }] }]
    stage.node(1).busyShare = 1
    for (let second = 0; second < 36; second++) {
      await stage.settled(connection.request(produce, 7, { acks: -1, timeoutMs: 5_000, topicData }))
      await stage.pass(1_000)
    }
  },
  report: 'doctor',
  finding: /too busy as the gateway/,
  remedy: /run: (sluice cluster balance --execute)/,
  async follow(stage, [command]) {
    assert.match(await stage.run(command), /moves 67 % of the kafkajs client ids/)
    assert.match(await stage.run('sluice cluster balance'), /33 % on broker 3/)
  },
}

export const doctorClusterCases: Record<string, Case> = {
  'a gateway that is too busy': busyGateway,
  'dead letters that will expire': {
    covers: ['Retention will delete the dead letters'],
    async cause(stage) {
      await stage.run('sluice topic create orders-dlt')
      await stage.settled(stage.client().producer().send('orders-dlt', { value: 'letter' }))
    },
    report: 'doctor',
    finding: /dead letters of topic orders-dlt/,
    remedy: /or keep them: (sluice topic alter .*)$/,
    follow: (stage, [command]) => stage.run(command),
  },
  'a DENY with a star': starredAcl('deny'),
  'an ALLOW with a star': starredAcl('allow'),
  'a quota with a star': {
    covers: ['quotas do not limit whom'],
    on: ['simulated'],
    cause: (stage) =>
      stage.settled(
        stage.client().admin.alterQuotas([{ entity: { user: '*' }, values: { producer_byte_rate: 1e9 } }]),
      ),
    report: 'doctor',
    finding: /do not limit .*: user \*/,
    remedy: /with (sluice quota set), with (--default-user).* with (sluice quota remove)/,
    async follow(stage, [set, flag, remove]) {
      await stage.run(`${set} ${flag} --produce 1GB`)
      await stage.run(`${remove} --user *`)
    },
  },
  'a node that is down': {
    covers: ["'health', problem"],
    cause: (stage) => stage.kill(3),
    report: 'doctor',
    finding: /Node 3 is down/,
    remedy: /^See (sluice cluster health)/,
    async follow(stage, [command]) {
      const { output } = await stage.sluice(command.split(' ').slice(1))
      await stage.start(Number(/Node (\d) is down/.exec(output)[1]))
    },
  },
  'a wrong address for replication': {
    covers: ['Cannot replicate'],
    cause: (stage) => stage.configure([3], stage.advertised(3, 'brokers')),
    report: 'doctor',
    finding: /Cannot replicate from broker 3/,
    remedy: /^Check \w+ in that broker's advertised.listeners/,
    follow: (stage) => stage.configure([3], stage.advertised(3)),
  },
  'two voters': {
    covers: ['Run three voters'],
    // The Compose files list three voters, and a listed voter that was removed joins again.
    on: ['simulated'],
    simulation: { nodes: 2 },
    cause: async () => {},
    report: 'doctor',
    finding: /two voters/,
    remedy: /: (sluice .*)$/,
    async follow(stage, [command]) {
      stage.simulation.join()
      await stage.start(3)
      await stage.run(command.replace('ID', '3').replace('HOST:PORT', stage.controllerAddress(3)))
    },
  },
  'four voters': {
    covers: ['survives no more'],
    on: ['simulated'],
    simulation: { nodes: 4 },
    cause: async () => {},
    report: 'doctor',
    finding: /4 voters/,
    remedy: /^Run three or five voters/,
    async follow(stage) {
      stage.simulation.join()
      await stage.start(5)
      await stage.run(`sluice node add 5 ${stage.controllerAddress(5)}`)
    },
  },
  'leaders that do not return': {
    covers: ['sluice partition elect-leader\\`'],
    async cause(stage) {
      await stage.configure(NODES, { 'auto.leader.rebalance.enable': 'false' })
      await stage.until(() => stage.run('sluice cluster health'))
      await stage.createTopic('-p 12')
      await stage.configure([3], {})
    },
    report: 'health',
    finding: /leads \d+ of/,
    remedy: /Run `(.*)`/,
    async follow(stage, [command]) {
      await stage.until(() => stage.run('sluice cluster health'))
      await stage.run(command)
    },
  },

  'brokers on one machine': {
    covers: ['share a machine'],
    async cause(stage) {
      if (stage.kind === 'simulated') for (const id of NODES) await stage.configure([id], published(id))
    },
    report: 'doctor',
    finding: /share a machine/,
    remedy: /keep the replicas.* run: sluice (.*)$/,
    async follow(stage, [command]) {
      assert.doesNotMatch((await stage.sluice(command.split(' '))).output, /hosts/)
      assert.match(await stage.run(`sluice topic create ${stage.topic}`), /replication factor: 3/)
    },
    isCured: async (stage) =>
      !(await stage.sluice(['doctor', '--skip', 'hosts'])).output.includes('share a machine'),
    remains: /share a machine|Listener OUTSIDE/,
  },
  'two of four brokers on one machine': {
    covers: ['share a machine'],
    on: ['simulated'],
    async cause(stage) {
      stage.simulation.join()
      for (const id of [3, 4])
        await stage.configure([id], { ...published(id), ...(id === 4 && { 'process.roles': 'broker' }) })
      await stage.createTopic('-p 4')
    },
    report: 'doctor',
    finding: /Brokers 3, 4 share a machine/,
    remedy: /the same (broker.host.id)/,
    follow: (stage, [name]) => stage.configure([3, 4], { [name]: 'one' }),
    remains: /Listener OUTSIDE/,
  },
  'three nodes that declare one host': {
    covers: ['fewer than'],
    cause: (stage) => stage.configure(NODES, { 'broker.host.id': 'one' }),
    report: 'doctor',
    finding: /fewer than 3 hosts/,
    remedy: /remove their (broker.host.id)/,
    follow: (stage, [name]) => stage.configure(NODES, { [name]: null }),
  },
  'replicas on one host': {
    covers: ["'hosts', warning", 'several replicas on one host'],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic()
      await stage.configure([2, 3], { 'broker.host.id': 'one' })
    },
    report: 'doctor',
    finding: /several replicas on one host/,
    remedy: /^Spread the voters and each partition's replicas over 3 machines/,
    follow: (stage) => stage.configure([3], { 'broker.host.id': 'another' }),
  },

  'few file descriptors': lowLimit('may open only', 'descriptors', 2_000, /may open only/, /at least (\d+)/),
  'little memory': lowLimit('memory limit', 'memoryMib', 400, /memory limit/, /at least (\d+) MiB/),
  'less than a core': lowLimit('CPU quota', 'cpus', 0.8, /CPU quota/, /^Allow (two) cores/),
  'a disk that fills up': {
    covers: ['% free'],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic()
      await stage.write(3)
      const node = stage.node(2)
      const percentFree = () => (node.segmentBytes(stage.topic, 0).length > 0 ? 10 : 50)
      node.disk.space = () => ({ totalBytes: 1e12, usableBytes: percentFree() * 1e10 })
    },
    report: 'doctor',
    finding: /% free/,
    remedy: /lower the retention of the largest topics: (.*)$/,
    async follow(stage, [command]) {
      assert.match(await stage.run(command), new RegExp(stage.topic))
      await stage.alter('--set retention.ms=1s')
    },
  },
  'a clock that drifts': wrongClock('ahead of that of', [2], 4_000, /ahead of that of/),
  'a clock that has jumped': wrongClock('distrusts its time', [2], 3_600_000, /distrusts its time/),
  'clocks that are all wrong': wrongClock("this machine's by", NODES, -90_000, /differ from this machine/),

  'a producer for each record': {
    covers: ['The node remembers'],
    on: ['simulated'],
    simulation: { configs: { 'producer.state.entries.max': 100, 'producer.id.expiration.ms': 300_000 } },
    async cause(stage) {
      await stage.createTopic()
      for (let count = 0; count < 30; count++) await stage.write(1)
    },
    report: 'doctor',
    finding: /The node remembers/,
    remedy: /^Reuse one producer for many sends.*after producer.id.expiration.ms/,
    async follow(stage) {
      await stage.write(30)
      await stage.pass(900_000)
    },
  },

  'no backups': {
    covers: ['Backups are off'],
    isLasting: true,
    cause: async () => {},
    report: 'doctor',
    finding: /Backups are off/,
    remedy: /^Set (\S+), (\S+) and (\S+) on every broker/,
    follow: (stage, names) =>
      stage.configure(NODES, Object.fromEntries(names.map((name) => [name, stage.backupConfigs[name]]))),
  },
  'backups without a key': {
    covers: ['not encrypted'],
    isLasting: true,
    cause: (stage) => startBackups(stage, { 'backup.key.file': null, 'backup.unencrypted.enable': 'true' }),
    report: 'doctor',
    finding: /not encrypted/,
    remedy: /^Set (\S+) on every broker/,
    async follow(stage, [name]) {
      await stage.configure(NODES, { [name]: stage.backupConfigs[name] })
      await stage.until(() => stage.run('sluice backup create'))
    },
  },
  'a bucket that is down': {
    covers: ['Remove the cause'],
    isLasting: true,
    async cause(stage) {
      await startBackups(stage, { 'backup.interval.ms': '5000' })
      await stage.createTopic()
      await stage.setBucketDown(true)
      await stage.write(1)
    },
    report: 'doctor',
    finding: /ERROR backups: The newest restore point/,
    remedy: /^Remove the cause, and run (sluice backup create)/,
    async follow(stage, [command]) {
      await stage.setBucketDown(false)
      await stage.until(() => stage.run(command))
    },
  },
  'a bucket that has lost objects': {
    covers: ['`sluice bucket status`'],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic()
      await stage.write(3)
      await startBackups(stage)
      for (const key of stage.store.objects.keys())
        if (key.includes('/data/')) stage.store.objects.delete(key)
      await stage.sluice(['bucket', 'status'])
    },
    report: 'health',
    finding: /do not restore completely/,
    remedy: /See `sluice (bucket status)`/,
    async follow(stage, [command]) {
      const { output } = await stage.sluice(command.split(' '))
      await stage.run(`${/or run `(.*)`/.exec(output)[1]} --execute`)
    },
  },
  'backups that have stopped': {
    covers: ['Backups have stopped'],
    isLasting: true,
    async cause(stage) {
      await startBackups(stage)
      await stage.configure([1], { 'backup.enable': null })
    },
    report: 'health',
    finding: /Backups have stopped/,
    remedy: /lacks (backup.enable)=(true) .* Set both on every broker/,
    follow: (stage, [name, value]) => stage.configure([1], { [name]: value }),
  },
  'backups that have not started': {
    covers: ['has not started them'],
    on: ['simulated'],
    cause: (stage) => stage.configure([2, 3], stage.backupConfigs),
    report: 'doctor',
    finding: /Broker 1 .*has not started them. Check that it has backup.enable=true and object.store.url/,
    remedy: /^Remove the cause, and run (sluice backup create)/,
    async follow(stage, [command]) {
      await stage.configure([1], stage.backupConfigs)
      await stage.run(command)
    },
  },
}
