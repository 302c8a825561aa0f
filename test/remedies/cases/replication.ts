/** The findings of explain and health about replicas, disks and corruption. */
import assert from 'node:assert/strict'
import type { Case } from '../follow.ts'
import { NODES } from '../stage.ts'

async function stageTopic(stage, replicas = NODES, flags = '') {
  await stage.createTopicOn(replicas, flags)
  await stage.write(3)
}

async function isInSync(stage) {
  const [{ partitions }] = await stage.settled(stage.client().admin.describeTopics([stage.topic]))
  return partitions[0].isr.length === partitions[0].replicas.length
}

function stoppedBroker(cause: string, how: 'kill' | 'stop', ids: number[], remedy: RegExp): Case {
  return {
    covers: [`<${cause}>`],
    async cause(stage) {
      await stageTopic(stage, NODES, cause === 'under-min-isr' ? '-c min.insync.replicas=3' : '')
      for (const id of ids) await stage[how](id)
    },
    report: 'topic',
    finding: new RegExp(`^${cause}`),
    remedy,
    async follow(stage) {
      for (const id of ids) await stage.start(id)
    },
    remains: /stop whenever/,
  }
}

/** Something goes wrong on the machine of node 3, which follows. */
function sickFollower(cause: string, remedy: RegExp, harm, repair): Case {
  return {
    covers: [`<${cause}>`],
    on: ['simulated'],
    async cause(stage) {
      await stageTopic(stage)
      await harm(stage.node(3), stage)
      await stage.write(3)
    },
    report: 'topic',
    finding: new RegExp(`^${cause}`),
    remedy,
    follow: async (stage) => repair(stage.node(3), stage),
  }
}

/** A broker that still had the batch in memory would repair it from there. */
async function corrupt(stage, ids, replicas = NODES, flags = '') {
  await stageTopic(stage, replicas, flags)
  await stage.configure(NODES, {})
  await stage.until(() => stage.run('sluice cluster health'))
  for (const id of ids) await stage.corrupt(id)
}

const verify = (stage) => stage.sluice(['partition', 'verify', stage.topic])

async function discard(stage, command = `sluice partition discard-corrupt ${stage.topic} 0`) {
  const { output, errors } = await stage.sluice(command.split(' ').slice(1))
  assert.match(output + errors, /--execute/)
  await stage.run(`${command} --execute`)
}

/** Node 1 leads and returns with a disk that has only the first of three writes. Node 2 has all, and is down. */
async function returnWithOlderDisk(stage, writesOfThird: 1 | 2) {
  const leader = stage.node(1)
  const stop = async (id) => {
    await stage.pass(1_000)
    await stage.stop(id)
  }
  await stageTopic(stage)
  await stop(1)
  const older = leader.copyDisk()
  await stage.start(1)
  await stage.until(() => isInSync(stage))
  await stage.sluice(['partition', 'elect-leader', stage.topic])
  if (writesOfThird === 1) await stop(3)
  await stage.write(1, { value: 'second' })
  if (writesOfThird === 2) await stop(3)
  await stage.write(1, { value: 'third' })
  await stop(2)

  leader.kill()
  leader.disk = older
  await stage.settled(Promise.all([leader.start(), stage.node(3).start()]))
}

export const replicationCases: Record<string, Case> = {
  'a killed broker': stoppedBroker('broker-fenced', 'kill', [3], /^Start the broker/),
  'an ISR below its minimum': stoppedBroker('under-min-isr', 'kill', [3], /^Bring the missing replicas back/),
  'a stopped broker': {
    ...stoppedBroker('broker-shutdown', 'stop', [3], /^Start the broker again/),
    async cause(stage) {
      await stageTopic(stage, [3, 1, 2])
      await stage.stop(3)
    },
    finding: /^broker-shutdown|^history: .*shutting down/,
    isCured: isInSync,
  },
  'an offline partition': {
    covers: ['<partition-offline>'],
    async cause(stage) {
      await stageTopic(stage, [3])
      await stage.kill(3)
    },
    report: 'topic',
    finding: /^partition-offline/,
    remedy: /^Start a broker that has a replica: `sluice (.*)` names them/,
    async follow(stage, [command]) {
      const { output } = await stage.sluice(command.split(' '))
      await stage.start(Number(new RegExp(`${stage.topic} +0 +offline +(\\d)`).exec(output)[1]))
    },
    remains: /only replica/,
  },
  'a wrong address for clients': {
    covers: ['<address-unreachable>'],
    async cause(stage) {
      await stageTopic(stage)
      await stage.configure([3], stage.advertised(3, 'clients'))
    },
    report: 'topic',
    finding: /^address-unreachable: Broker 3 advertises/,
    remedy: /set its advertised.listeners to an address of its own that clients reach/,
    follow: (stage) => stage.configure([3], stage.advertised(3)),
  },
  'brokers that cannot reach a leader': {
    covers: ['<broker-unreachable>'],
    async cause(stage) {
      await stage.createTopicOn([3, 1, 2])
      await stage.configure([3], stage.advertised(3, 'brokers'))
    },
    report: 'topic',
    finding: /cannot connect to its Kafka port/,
    remedy: /advertised.listeners.*`sluice (cluster health)` names the address/,
    async follow(stage, [command]) {
      assert.match((await stage.sluice(command.split(' '))).output, /Kafka port.* \S+:1\b/)
      assert.match((await stage.sluice(['doctor'])).output, /Cannot replicate from broker 3 at \S+:1\b/)
      await stage.configure([3], stage.advertised(3))
    },
    isCured: isInSync,
  },
  'a throttled reassignment': {
    covers: ['<follower-throttled>'],
    isLasting: true,
    async cause(stage) {
      await stage.createTopicOn([1, 2])
      await stage.write(40, { value: Buffer.alloc(200_000) })
      await stage.run(
        `sluice partition reassign ${stage.topic} --to 1,2,3 --exactly --execute --throttle 10000 --no-wait`,
      )
    },
    report: 'topic',
    finding: /^follower-throttled/,
    remedy: /with `(sluice .*)` if --throttle set it/,
    async follow(stage, [command]) {
      await stage.run(command.replace('RATE', '100MB'))
    },
  },
  "a reassignment that Kafka's configs throttle": {
    covers: ['<follower-throttled>'],
    isLasting: true,
    async cause(stage) {
      const sets = (config: string) =>
        `--set leader.replication.throttled.${config} --set follower.replication.throttled.${config}`
      await stage.createTopicOn([1, 2])
      await stage.write(40, { value: Buffer.alloc(200_000) })
      await stage.alter(sets('replicas=*'))
      for (const id of NODES) await stage.run(`sluice config alter ${id} -t broker ${sets('rate=10000')}`)
      await stage.run(`sluice partition reassign ${stage.topic} --to 1,2,3 --exactly --execute --no-wait`)
    },
    report: 'topic',
    finding: /^follower-throttled/,
    remedy: /otherwise in (\S+) and (\S+)\.$/,
    async follow(stage, names) {
      for (const id of NODES)
        await stage.run(
          `sluice config alter ${id} -t broker ${names.map((name) => `--set ${name}=100000000`).join(' ')}`,
        )
    },
  },

  'a full disk': sickFollower(
    'disk-full',
    /grow the disk/,
    (node) => {
      node.disk.capacityBytes = 2 ** 28
      node.fillDisk()
    },
    (node) => {
      node.disk.capacityBytes = 2 ** 33
    },
  ),
  'a stalled disk': sickFollower(
    'disk-stalled',
    /returns by itself when the disk responds/,
    (node) => node.hangDisk(['sync']),
    (node) => node.resumeDisk(),
  ),
  'a failed disk': {
    ...sickFollower('disk-failed', /^Repair or replace the disk, and restart/, null, (node, stage) => {
      node.repairDisk()
      return stage.configure([3], {})
    }),
    async cause(stage) {
      stage.node(3).disk.makeDirectory('/second')
      await stage.configure([3], { 'log.dirs': '/data,/second' })
      await stageTopic(stage)
      assert.ok(stage.node(3).disk.status(`/second/${stage.topic}-0`))
      stage.node(3).disk.fault = (_, path) => (path.startsWith('/second') ? 'EIO' : null)
      await stage.write(3)
    },
  },
  'a slow follower': {
    ...sickFollower(
      'follower-lagging',
      /^Check the follower's disk/,
      (node) => Object.assign(node, { slowDiskMs: 3_000 }),
      (node) => node.repairDisk(),
    ),
    simulation: { configs: { 'replica.lag.time.max.ms': 700 } },
    finding: /^follower-lagging|^history: .*lagged/,
    isCured: isInSync,
  },
  'a follower that cannot reach its leader': {
    covers: ['<follower-silent>'],
    on: ['simulated'],
    async cause(stage) {
      const { leaderId } = await stage.settled(stage.client().admin.describeQuorum())
      const [leader, follower] = NODES.filter((id) => id !== leaderId)
      await stageTopic(stage, [leader, follower, leaderId])
      await stage.world.partition([leader], [follower])
      await stage.write(3)
    },
    report: 'topic',
    finding: /^follower-silent/,
    remedy: /can reach the leader/,
    follow: (stage) => stage.world.heal(),
  },

  'a batch that is corrupt everywhere': {
    covers: ['No replica has a valid copy'],
    async cause(stage) {
      await corrupt(stage, NODES)
      await verify(stage)
    },
    report: 'health',
    finding: /is corrupt.*No replica has a valid copy/,
    remedy: /`(.*)` shows what would be lost/,
    follow: (stage, [command]) => discard(stage, command),
  },
  'a corrupt batch whose valid copy is down': {
    covers: ['The repair is waiting'],
    async cause(stage) {
      await corrupt(stage, [])
      await stage.stop(3)
      for (const id of [1, 2]) await stage.corrupt(id)
      await verify(stage)
    },
    report: 'topic',
    finding: /^log-corrupt/,
    remedy: /Start or upgrade the brokers of the other replicas/,
    follow: (stage) => stage.start(3),
  },
  'a corrupt batch that a new replica needs': {
    covers: ['<replication-corrupt>'],
    async cause(stage) {
      await corrupt(stage, [1], [1])
      await stage.run(`sluice partition reassign ${stage.topic} --to 1,2,3 --exactly --execute --no-wait`)
    },
    report: 'topic',
    finding: /^replication-corrupt/,
    remedy: /repaired or discarded/,
    follow: (stage) => stage.until(() => discard(stage)),
  },
  'a corrupt batch that holds up retention': {
    covers: ['<retention-corrupt>'],
    on: ['simulated'],
    async cause(stage) {
      await stageTopic(stage, [1])
      await stage.write(1, { value: 'last' })
      await stage.kill(1)
      await stage.corrupt(1)
      await stage.start(1)
      await stage.alter('--set retention.ms=1s')
    },
    remains: /only replica/,
    report: 'topic',
    finding: /^retention-corrupt/,
    remedy: /repaired or discarded/,
    follow: (stage) => stage.until(() => discard(stage)),
  },

  'a leader that waits for another node': {
    covers: ['<leader-waiting>', 'Start the awaited node'],
    on: ['simulated'],
    simulation: { nodes: 5 },
    cause: (stage) => returnWithOlderDisk(stage, 2),
    report: 'health',
    finding: /without a time limit/,
    remedy: /for node (\d).*Start the awaited node/,
    follow: (stage, [id]) => stage.start(Number(id)),
  },
  'records that are kept aside': {
    covers: ['<records-kept-aside>', 'sluice log dump', 'it keeps committed records'],
    on: ['simulated'],
    simulation: { nodes: 5 },
    async cause(stage) {
      await returnWithOlderDisk(stage, 1)
      await stage.write(1)
      await stage.start(2)
    },
    report: 'topic',
    finding: /^records-kept-aside/,
    remedy: /Then delete the directory/,
    async follow(stage) {
      const [, id, path] = /Broker (\d) keeps .* in (\S+)\./.exec(
        await stage.run(`sluice explain topic ${stage.topic}`),
      )
      stage.node(Number(id)).disk.removeDirectory(path)
    },
  },
}
