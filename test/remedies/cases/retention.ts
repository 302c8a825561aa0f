/** The findings of explain about retention, tiered storage and transactions. */
import assert from 'node:assert/strict'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import type { Case } from '../follow.ts'
import { NODES } from '../stage.ts'

const HOUR_MS = 3_600_000
const LARGE = { value: Buffer.alloc(600_000) }
const SMALL_SEGMENTS = '-c segment.bytes=1048576'

/** The oldest record must be gone after the remedy. */
function retained(cause: string, flags: string, remedy: RegExp, follow: Case['follow'], record = {}): Case {
  return {
    covers: [`<${cause}>`],
    async cause(stage) {
      await stage.createTopic(flags)
      for (const _ of [1, 2]) await stage.write(1, record)
    },
    report: 'topic',
    finding: new RegExp(`^${cause}`),
    remedy,
    follow,
    isCured: async (stage) => (await stage.startOffset()) > 0,
  }
}

function tiered(cause: string, remedy: RegExp, harm, follow: Case['follow'], configs = {}): Case {
  return {
    covers: [`<${cause}>`],
    on: ['simulated'],
    async cause(stage) {
      await stage.configure(NODES, {
        'object.store.url': stage.backupConfigs['object.store.url'],
        'remote.log.storage.system.enable': 'true',
        'remote.log.manager.task.interval.ms': '1000',
        ...configs,
      })
      await stage.until(() => stage.run('sluice cluster health'))
      await stage.createTopicOn(NODES, `-c remote.storage.enable=true ${SMALL_SEGMENTS}`)
      const state = await harm(stage)
      for (const _ of [1, 2, 3]) await stage.write(1, LARGE)
      return state
    },
    report: 'topic',
    finding: new RegExp(`^${cause}`),
    remedy,
    follow,
  }
}

async function loseStore(stage) {
  await stage.pass(3_000)
  await stage.setBucketDown(true)
}

async function openTransaction(stage, options = {}) {
  const producer = stage
    .client()
    .producer({ transactionalId: stage.topic, transactionTimeoutMs: 600_000, ...options })
  const transaction = await stage.settled(producer.beginTransaction())
  await stage.settled(transaction.send(stage.topic, { value: 'record' }))
  return transaction
}

export const retentionCases: Record<string, Case> = {
  'compaction without a deadline': {
    covers: ['<compaction-no-deadline>'],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic('-c cleanup.policy=compact -c max.compaction.lag.ms=9223372036854775807')
      for (const _ of [1, 2]) await stage.write(1, { key: 'key' })
    },
    report: 'topic',
    finding: /^compaction-no-deadline/,
    remedy: /^Set (max.compaction.lag.ms) on/,
    follow: (stage, [name]) => stage.alter(`--set ${name}=1s`),
  },
  'a tombstone at the end': {
    covers: ['<compaction-last-tombstone>'],
    on: ['simulated'],
    async cause(stage) {
      await stage.createTopic('-c cleanup.policy=compact -c max.compaction.lag.ms=1s')
      await stage.write(1, { key: 'key', value: null })
      await stage.pass(240_000)
    },
    report: 'topic',
    finding: /^compaction-last-tombstone.* offset 0\b/,
    remedy: /write a tombstone for an unused key/,
    follow: (stage) => stage.write(1, { key: 'unused', value: null }),
  },
  'no retention': retained(
    'retention-unlimited',
    '-c retention.ms=-1',
    /^Set (retention.ms) or/,
    (stage, [name]) => stage.alter(`--set ${name}=1s`),
  ),
  'a segment that has not expired': retained(
    'retention-not-expired',
    SMALL_SEGMENTS,
    /^Lower (\S+) if/,
    (stage, [name]) => stage.alter(`--set ${name}=1s`),
    LARGE,
  ),
  'a log within its size': retained(
    'retention-within-size',
    `${SMALL_SEGMENTS} -c retention.ms=-1 -c retention.bytes=9000000`,
    /^Lower (\S+),/,
    (stage, [name]) => stage.alter(`--set ${name}=500000`),
    LARGE,
  ),
  'an active segment': {
    ...retained('retention-active-segment', '', /^Lower (segment.ms)/, async (stage, [name]) => {
      await stage.alter(`--set ${name}=1s`)
    }),
    async cause(stage) {
      await stage.createTopic('-c retention.ms=10s')
      await stage.write(1)
    },
    // Every write postpones the expiry of the active segment.
    async isCured(stage) {
      for (const _ of [1, 2]) {
        await stage.write(1)
        await stage.pass(1_500)
      }
      return (await stage.startOffset()) > 0
    },
  },
  'a timestamp in the future': {
    ...retained(
      'retention-future-timestamp',
      '',
      /`(sluice topic delete-records.*)` deletes/,
      (stage, [command]) => stage.run(`${command} ${stage.topic} 0 1`),
    ),
    async cause(stage) {
      await stage.createTopic()
      await stage.write(1, { timestampMs: stage.nowMs + HOUR_MS / 2 })
    },
  },
  'retention that runs rarely': {
    ...retained('retention-due', '', /lower (\S+)\.$/, (stage, [name]) =>
      stage.configure(NODES, { [name]: '1000' }),
    ),
    async cause(stage) {
      await stage.configure(NODES, { 'log.retention.check.interval.ms': String(HOUR_MS) })
      await stage.until(() => stage.run('sluice cluster health'))
      await stage.createTopic('-c retention.ms=1s')
      await stage.write(1)
    },
  },
  'retention that waits for the high watermark': {
    ...retained('retention-uncommitted', '', /^Bring the missing replicas back/, (stage) => stage.start(3)),
    async cause(stage) {
      await stage.createTopicOn(NODES, '-c retention.ms=1s -c min.insync.replicas=3')
      await stage.stop(3)
      await stage.write(1, {}, { acks: 1, idempotent: false })
    },
    remains: /stop whenever/,
  },

  'an object store that is down': tiered('tiering-failing', /resume by themselves/, loseStore, (stage) =>
    stage.setBucketDown(false),
  ),
  'an object store that is down, in doctor': {
    ...tiered('', /^See (sluice bucket status)/, loseStore, async (stage, [command]) => {
      const { output, errors } = await stage.sluice(command.split(' ').slice(1))
      assert.match(output + errors, /did not respond/)
      await stage.setBucketDown(false)
    }),
    covers: ['See sluice bucket status, and'],
    report: 'doctor',
    finding: /Tiered storage fails/,
  },
  'slow uploads': tiered(
    'tiering-pending',
    /and (\S+)\.$/,
    async () => {},
    (stage, [name]) => stage.configure(NODES, { [name]: null }),
    { 'remote.log.manager.copy.max.bytes.per.second': '1000' },
  ),
  'uploads behind a transaction': tiered(
    'tiering-unstable',
    /^End the open transaction/,
    openTransaction,
    (stage, _, transaction) => stage.settled(transaction.commit()),
  ),
  'uploads that are turned off': tiered(
    'tiering-copy-disabled',
    /^Set (\S+) to upload/,
    (stage) => stage.alter('--set remote.log.copy.disable=true'),
    (stage, [config]) => stage.alter(`--set ${config}`),
  ),
  'uploaded segments on disk': {
    ...tiered(
      'retention-local',
      /lower (\S+) or/,
      async () => {},
      (stage, [name]) => stage.alter(`--set ${name}=1s`),
    ),
    isCured: async (stage) =>
      stage.node(1).segmentBytes(stage.topic, 0).length < 1_000_000 && (await stage.startOffset()) === 0,
  },
  'tiered retention that runs rarely': tiered(
    'retention-tiered-due',
    /lower (\S+)\.$/,
    (stage) => stage.alter('--set retention.ms=5s'),
    (stage, [name]) => stage.configure(NODES, { [name]: '1000' }),
    { 'remote.log.manager.task.interval.ms': String(HOUR_MS) },
  ),

  'an open transaction': {
    covers: ['<transaction-open>'],
    async cause(stage) {
      await stage.createTopic()
      await openTransaction(stage)
    },
    report: 'topic',
    finding: /^transaction-open/,
    remedy: /Restarting the producer aborts it/,
    async follow(stage) {
      const restarted = stage.client().producer({ transactionalId: stage.topic })
      await stage.settled((await stage.settled(restarted.beginTransaction())).abort())
    },
  },
  'a hanging transaction': {
    covers: ['<transaction-hanging>'],
    async cause(stage) {
      await stage.configure([1], { 'transaction.partition.verification.enable': 'false' })
      await stage.until(() => stage.run('sluice cluster health'))
      await stage.createTopicOn(NODES)
      await stage.write(2)
      const header = { isTransactional: true, producerId: 777_777n, producerEpoch: 0, baseSequence: 0 }
      const records = buildBatch([{ key: null, value: null, timestampMs: stage.nowMs }], header)
      const topicData = [{ name: stage.topic, partitionData: [{ index: 0, records }] }]
      const body = { transactionalId: 'unknown', acks: -1, timeoutMs: 10_000, topicData }
      await stage.settled(stage.connect().request(1, produce, body, { versionMax: 11 }))
    },
    report: 'topic',
    finding: /^transaction-hanging/,
    remedy: /`(.*)`/,
    follow: (stage, [command]) => stage.run(command),
  },
  'a transaction whose coordinator is down': {
    covers: ['<transaction-unknown>'],
    on: ['simulated'],
    simulation: {
      configs: {
        'transaction.state.log.num.partitions': 1,
        'transaction.state.log.replication.factor': 1,
        'transaction.state.log.min.isr': 1,
      },
    },
    async cause(stage) {
      await stage.createTopic()
      await openTransaction(stage, { transactionTimeoutMs: 60_000 })
      const id = await stage.settled(stage.connect().coordinator(stage.topic, 'transaction'))
      await stage.kill(id)
      return id
    },
    report: 'topic',
    finding: /^transaction-unknown/,
    remedy: /^Bring the transaction coordinators back/,
    follow: (stage, _, id) => stage.start(id),
    remains: /only replica of __transaction_state/,
  },
}
