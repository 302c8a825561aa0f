/** The findings of explain about groups. A member that the case drives by hand stands in for the application. */
import assert from 'node:assert/strict'
import { CoordinatorLink } from '../../../src/client/group/coordinator-link.ts'
import { commitOffsets } from '../../../src/client/group/offsets.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { streamsGroupHeartbeat } from '../../../src/protocol/messages/streams-group-heartbeat.ts'
import { KafkajsConnection } from '../../../src/simulation/workload/kafkajs/connection.ts'
import { classicMember } from '../../broker/explain/classic-member.ts'
import { streamsJoin, subtopology } from '../../cluster/support/typical/streams-groups.ts'
import type { Case } from '../follow.ts'

/** Longer than the window in which explain compares appends with commits. */
const WINDOW_MS = 80_000

const memberOf = (stage, options = {}) => classicMember(stage.connect(), { groupId: stage.group, ...options })

async function join(stage, options = {}, partitions = [0, 1]) {
  const one = memberOf(stage, options)
  await stage.settled(one.join([stage.topic], partitions))
  return one
}

function commit(stage, { member }, offsets: number[]) {
  const all = offsets.map((offset, partition) => ({ topic: stage.topic, partition, offset }))
  return stage.settled(commitOffsets(stage.connect(), member.metadata, all))
}

/** A member that has committed offset 0 of both partitions. */
async function startGroup(stage, options = {}, partitions = [0, 1]) {
  await stage.createTopic('-p 2')
  const one = await join(stage, options, partitions)
  await commit(stage, one, [0, 0])
  return one
}

const explained = async (stage) => JSON.parse(await stage.run(`sluice explain group ${stage.group} -o json`))

/** An event in the history, which `repeat` causes. With the remedy, the same behaviour must not cause another. */
function event(
  cause: string,
  finding: RegExp,
  remedy: RegExp,
  repeat: (stage, isFollowed: boolean) => Promise<unknown>,
): Case {
  const count = async (stage) => (await explained(stage)).history.filter((one) => one.cause === cause).length
  return {
    covers: [`<${cause}>`],
    async cause(stage) {
      await stage.createTopic('-p 2')
      await repeat(stage, false)
      return stage.until(async () => (await count(stage)) || false)
    },
    report: 'group',
    finding,
    remedy,
    follow: (stage) => repeat(stage, true),
    isCured: async (stage, before) => (await count(stage)) === before,
  }
}

/** A member is busy for 8 s while another joins. */
async function rebalanceWhileBusy(stage, isFollowed) {
  const options = { rebalanceTimeoutMs: isFollowed ? 25_000 : 5_000 }
  const busy = await join(stage, options)
  const other = memberOf(stage, options)
  const joining = other.join([stage.topic])
  await stage.pass(8_000)
  await stage.settled(Promise.all([joining, isFollowed && busy.join([stage.topic])]))
  for (const { member } of isFollowed ? [busy, other] : [other]) await stage.settled(member.leave())
}

/** Producers write `written` records to the two partitions, and the member commits 10 of each. */
function slow(
  cause: string,
  remedy: RegExp,
  assigned: number[],
  written: number[],
  follow: Case['follow'],
): Case {
  return {
    covers: [`<${cause}>`],
    on: ['simulated'],
    async cause(stage) {
      const one = await startGroup(stage, {}, assigned)
      await stage.pass(WINDOW_MS)
      for (const [partition, count] of written.entries()) await stage.write(count, { partition })
      await commit(stage, one, [10, assigned.length === 1 ? written[1] : 10])
      return one
    },
    report: 'group',
    finding: new RegExp(`^${cause}`),
    remedy,
    follow,
  }
}

/** A member commits without a pause, on disks that take their time to sync. */
function slowCommits(report): Case {
  return {
    covers: [report === 'doctor' ? 'mostly wait for their commits' : '<commit-waits>'],
    on: ['simulated'],
    async cause(stage) {
      const { member } = await startGroup(stage)
      const client = stage.connect()
      let offset = 0
      const commitFor = async (durationMs: number) => {
        for (const endMs = stage.nowMs + durationMs; stage.nowMs < endMs;)
          await commitOffsets(client, member.metadata, [
            { topic: stage.topic, partition: 0, offset: ++offset },
          ])
      }
      for (const node of stage.simulation.nodes) node.slowDiskMs = 50
      await stage.settled(commitFor(20_000))
      return commitFor
    },
    report,
    finding: /waits? for (its|their) commits/,
    remedy: /`sluice config alter GROUP (.*?)`/,
    async follow(stage, [flags], commitFor) {
      await stage.run(`sluice config alter ${stage.group} ${flags}`)
      await stage.settled(commitFor(20_000))
    },
  }
}

/** A kafkajs member has handled partition 1 of its last fetch, and is still busy with partition 0. */
const slowPartition: Case = {
  covers: ['<slow-partition-blocks>'],
  on: ['simulated'],
  async cause(stage) {
    const one = await startGroup(stage)
    for (const partition of [0, 1]) await stage.write(1, { partition })
    const fetchers = await fetchLikeKafkajs(stage, 'jobs')
    await commit(stage, one, [0, 1])
    await stage.write(1, { partition: 1 })
    await stage.pass(10_000)
    return fetchers
  },
  report: 'group',
  finding: /^slow-partition-blocks: .* Member .* and meanwhile fetches none of the new records in \S+-1\.$/,
  remedy: /with `(\S+)` in the `clientId`/,
  async follow(stage, [marker], fetchers) {
    for (const fetcher of fetchers) fetcher.disconnect()
    const restarted = await fetchLikeKafkajs(stage, `jobs${marker}`)
    assert.equal(restarted.length, 2)
    await stage.pass(5_000)
  },
}

/** Fetches once from each leader that the metadata names. Resolves with their connections. */
async function fetchLikeKafkajs(stage, clientId: string) {
  const { world } = stage.simulation.client('jobs')
  const connect = (nodeId: number) =>
    new KafkajsConnection(world, clientId, { host: `node-${nodeId}`, port: 9092 })
  const request = { topics: [{ name: stage.topic }] }
  const { topics } = await stage.settled(connect(1).request(metadata, 6, request))

  const fetchers = []
  for (const [nodeId, led] of Map.groupBy(topics[0].partitions, ({ leaderId }) => leaderId)) {
    const partitions = led.map((one) => ({
      partition: one.partitionIndex,
      fetchOffset: 0n,
      partitionMaxBytes: 2 ** 20,
    }))
    const body = { maxWaitMs: 5_000, minBytes: 1, topics: [{ topic: stage.topic, partitions }] }
    fetchers.push(connect(nodeId))
    await stage.settled(fetchers.at(-1).request(fetch, 11, body))
  }
  return fetchers
}

/** Three members in turn get the only record, and `end` before they commit it. */
function restarting(cause: string, end: (stage, one) => Promise<unknown>): Case {
  return {
    covers: [`<${cause}>`],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic('-p 2')
      await stage.write(1, { partition: 0 })
      for (const _ of [1, 2, 3]) await end(stage, await join(stage, { sessionTimeoutMs: 6_000 }))
    },
    report: 'group',
    finding: new RegExp(`^${cause}: .* at offset 0,`),
    remedy: /If the record is at fault, skip it/,
    async follow(stage) {
      const [command] = /sluice .*group skip .*/.exec(await stage.run(`sluice explain group ${stage.group}`))
      await stage.run(command)
      await stage.pass(600_000)
    },
  }
}

const catchUp = (stage, _, one) => commit(stage, one, [100, 100])

export const groupCases: Record<string, Case> = {
  'a restarted member': event(
    'member-left',
    /^history: .* left/,
    /a group.instance.id lets it return/,
    async (stage, isFollowed) => {
      const options = { instanceId: isFollowed ? 'app-0' : null }
      const { member } = await join(stage, options)
      const { generationId } = member.metadata
      if (!isFollowed) return stage.settled(member.leave())
      assert.equal((await join(stage, options)).member.metadata.generationId, generationId)
    },
  ),
  'a session timeout': event(
    'session-timeout',
    /^history: .*session timeout/,
    /raise the session timeout/,
    async (stage, isFollowed) => {
      await join(stage, { sessionTimeoutMs: isFollowed ? 600_000 : 6_000 })
      await stage.pass(8_000)
    },
  ),
  'a rebalance timeout': event(
    'rebalance-timeout',
    /^history: .*rebalance timeout/,
    /raise max.poll.interval.ms/,
    rebalanceWhileBusy,
  ),
  'members with different subscriptions': event(
    'subscription-changed',
    /^history: .*subscri/,
    /subscribe to the same topics/,
    async (stage, isFollowed) => {
      const one = await join(stage)
      await stage.settled(one.join(isFollowed ? [stage.topic] : [stage.topic, 'other']))
      await stage.settled(one.member.leave())
    },
  ),
  'a group above its size': {
    covers: ['<group-full>'],
    on: ['simulated'],
    async cause(stage) {
      const first = await startGroup(stage)
      const second = memberOf(stage)
      const joinBoth = async (topics) => {
        const joining = Promise.allSettled([second.join(topics)])
        await stage.pass(1_000)
        const rejoined = await stage.settled(Promise.allSettled([first.join(topics)]))
        return [...rejoined, ...(await stage.settled(joining))]
      }
      await joinBoth([stage.topic])
      await stage.configure(stage.world.nodes, { 'group.max.size': '1' })
      await joinBoth([stage.topic, 'other'])
      return joinBoth
    },
    report: 'group',
    finding: /^history: .*larger than/,
    remedy: /raise (group.max.size)/,
    async follow(stage, [name]) {
      await stage.configure(stage.world.nodes, { [name]: '2' })
    },
    isCured: async (stage, joinBoth) =>
      (await joinBoth([stage.topic])).every(({ status }) => status === 'fulfilled') &&
      (await explained(stage)).memberCount === 2,
  },
  'a rebalance that waits for a member': {
    covers: ['<rebalancing>'],
    async cause(stage) {
      await startGroup(stage)
      return { joining: memberOf(stage).join([stage.topic]) }
    },
    report: 'group',
    finding: /^rebalancing/,
    remedy: /by up to their rebalance timeout/,
    follow: (stage, _, { joining }) => stage.settled(joining),
  },
  'frequent rebalances': {
    covers: ['<frequent-rebalances>'],
    on: ['simulated'],
    async cause(stage) {
      await startGroup(stage, { sessionTimeoutMs: 6_000 })
      for (const _ of [1, 2, 3]) {
        await join(stage, { sessionTimeoutMs: 6_000 })
        await stage.pass(7_000)
      }
    },
    report: 'group',
    finding: /^frequent-rebalances/,
    remedy: /^The history names the members/,
    async follow(stage) {
      assert.match(
        await stage.run(`sluice explain group ${stage.group}`),
        /client "client-\d+".*session timeout/,
      )
      await join(stage, { sessionTimeoutMs: 1_800_000 })
      await stage.pass(600_000)
    },
  },
  'a streams group without its source topic': {
    covers: ['<topology-not-ready>'],
    async cause(stage) {
      const cluster = stage.connect()
      const link = new CoordinatorLink(cluster, stage.group)
      const body = streamsJoin(stage.group, [subtopology('0', { sourceTopics: [stage.topic] })])
      const heartbeat = () => stage.settled(cluster.retrying(() => link.request(streamsGroupHeartbeat, body)))
      await stage.until(async () => (await heartbeat()).errorCode === 0)
      return heartbeat
    },
    report: 'group',
    finding: /^topology-not-ready/,
    remedy: /^Create the source topics/,
    follow: (stage) => stage.createTopic(),
    async isCured(stage, heartbeat) {
      await heartbeat()
      return (await explained(stage)).state === 'Stable'
    },
  },

  'a group without members': {
    covers: ['<no-members>'],
    async cause(stage) {
      const { member } = await startGroup(stage)
      await stage.settled(member.leave())
      await stage.write(10)
    },
    report: 'group',
    finding: /^no-members/,
    remedy: /^Start the application/,
    follow: (stage) => stage.run(`sluice consume ${stage.topic} --group ${stage.group} -n 10`),
  },
  'a paused group': {
    covers: ['<paused>'],
    on: ['simulated'],
    async cause(stage) {
      const { member } = await startGroup(stage)
      await stage.settled(member.leave())
      await stage.run(`sluice group pause ${stage.group}`)
    },
    report: 'group',
    finding: /^paused: The group was paused by/,
    remedy: /`(sluice group resume)`/,
    follow: (stage, [command]) => stage.run(`${command} ${stage.group}`),
  },
  'an abandoned group': {
    covers: ['<abandoned>'],
    on: ['simulated'],
    async cause(stage) {
      const { member } = await startGroup(stage)
      await stage.settled(member.leave())
      await stage.write(10)
      await stage.pass(25 * 3_600_000)
    },
    report: 'group',
    finding: /^abandoned/,
    remedy: /`(sluice group delete)` removes it/,
    async follow(stage, [command]) {
      await stage.run(`${command} ${stage.group}`)
      await stage.run(`sluice group reset ${stage.group} -t ${stage.topic} --to latest --execute`)
    },
  },
  'a consumer that crashes at a record': restarting('record-failing', (stage, { member }) =>
    stage.settled(member.leave()),
  ),
  'a handler that outlasts the session': restarting('record-timing-out', (stage) => stage.pass(7_000)),
  'a job queue whose dead letter topic has not opted in': {
    covers: ['<dead-letters-unwritable>'],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic()
      await stage.run(`sluice topic create dlq.${stage.group} --config retention.ms=-1`)
      await stage.write(1)
      const worker = stage.client().shareConsumer({ groupId: stage.group, topics: [stage.topic] })
      const [job] = await stage.settled(worker.poll())
      await stage.settled(job.reject())
      await stage.pass(15_000)
      assert.match(await stage.run('sluice status'), /is stuck\n- Group \S+ cannot write the dead letters of/)
    },
    report: 'group',
    finding: /^dead-letters-unwritable.*errors.deadletterqueue.group.enable is not true/,
    remedy: /`(sluice topic alter)`/,
    follow: (stage, [command]) =>
      stage.run(`${command} dlq.${stage.group} --set errors.deadletterqueue.group.enable=true`),
  },
  'records that were deleted unread': {
    covers: ['<offset-out-of-range>'],
    async cause(stage) {
      const { member } = await startGroup(stage)
      await stage.settled(member.leave())
      await stage.write(10)
      await stage.run(`sluice topic delete-records ${stage.topic} 0 4 --execute`)
    },
    report: 'group',
    finding: /^offset-out-of-range/,
    remedy: /continues at the first record that is left/,
    follow: (stage) =>
      stage.run(`sluice consume ${stage.topic} --group ${stage.group} --from-beginning -n 6`),
  },
  'a partition without a member': {
    covers: ['<partition-unassigned>'],
    async cause(stage) {
      const one = await startGroup(stage)
      await stage.settled(one.join(['other'], []))
      await stage.write(10)
    },
    report: 'group',
    finding: /^partition-unassigned/,
    remedy: /delete the group's stale offsets/,
    follow: (stage) => stage.run(`sluice group delete-offsets ${stage.group} -t ${stage.topic} --execute`),
  },
  'a stalled consumer': {
    covers: ['<consumer-stalled>'],
    async cause(stage) {
      const one = await startGroup(stage)
      await stage.write(100)
      await stage.pass(WINDOW_MS)
      return one
    },
    report: 'group',
    finding: /^consumer-stalled/,
    remedy: /never commits/,
    follow: (stage, _, one) => commit(stage, one, [100, 0]),
  },
  'a slow consumer': slow('consumer-slow', /make processing faster/, [0, 1], [100, 100], catchUp),
  ...Object.fromEntries(
    ['doctor', 'group'].map((report) => [`slow commits in ${report}`, slowCommits(report)]),
  ),
  'too few partitions': slow('too-few-partitions', /process records concurrently/, [0], [100, 100], catchUp),
  'a slow partition behind a gateway': slowPartition,
  'a hot partition': slow('hot-partition', /keys that spread/, [0, 1], [100, 10], async (stage, _, one) => {
    await stage.pass(WINDOW_MS)
    for (const partition of [0, 1]) await stage.write(55, { partition })
    await commit(stage, one, [70, 65])
  }),
}
