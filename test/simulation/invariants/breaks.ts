/** For each invariant, a change of the valid history that breaks only that one. */

import type { History } from '../../../src/simulation/history.ts'
import {
  batch,
  changed,
  deletionAt,
  failedSession,
  firstImage,
  logOf,
  observationOf,
  partitionChange,
  proposalOf,
  read,
  segmentOn,
  sent,
  sessionOf,
  stoppedOn,
} from './valid-history.ts'

const kafkajsSend = { labels: ['k:0'], phase: 'faults', error: null }

export const breaks: readonly (readonly [string, (history: History) => void])[] = [
  ['no lost writes', (history) => history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1']))],
  [
    'only retention and DeleteRecords move the log start',
    (history) => history.finalLogs.splice(0, 1, { ...logOf(['w:0', 'w:1', 'w:2']), startOffset: 1 }),
  ],
  ['resolved sends of kafkajs are kept', ({ kafkajs }) => kafkajs.sends.push(kafkajsSend)],
  [
    'acks to kafkajs are true',
    ({ kafkajs }) => kafkajs.batches.push({ partition: 0, baseOffset: 0, labels: ['k:0'] }),
  ],
  [
    'kafkajs producers survive faults',
    ({ kafkajs }) =>
      kafkajs.sends.push({ ...kafkajsSend, phase: 'recovered', error: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }),
  ],
  [
    'no record is stored more often than its client sent it',
    ({ kafkajs }) => {
      kafkajs.sentBatches.push({ partition: 0, labels: ['k:0'] }, { partition: 1, labels: ['k:0'] })
      kafkajs.logs = [['k:0', 'k:0']]
    },
  ],
  ['no phantom records', (history) => history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1', 'w:2', '?x']))],
  [
    'replicas give the same read_committed state',
    (history) => {
      const replica = { topic: 'c', partition: 0, openProducers: [] }
      history.committedStates = [
        { ...replica, node: 1, values: new Map() },
        { ...replica, node: 2, values: new Map([['user', 'secret']]) },
      ]
    },
  ],
  [
    'a wrong clock deletes no records',
    (history) => {
      const { atMs, replicas } = observationOf(45, [batch(0, 2), batch(2)])
      const shortened = replicas.map((replica) =>
        replica.topic === 't' ? { ...replica, startOffset: 2 } : replica,
      )
      history.observations.push({ atMs, replicas: shortened })
    },
  ],
  ['offsets are consistent', (history) => history.reads.push(read(0, 'w:1', 's'))],
  [
    'offsets are contiguous',
    (history) => {
      history.sends.push(sent(['w:3'], { outcome: 'unknown', baseOffset: -1 }))
      history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1', 'w:2', 'w:3'], [0, 1, 2, 4]))
    },
  ],
  [
    'producer order is preserved',
    (history) => {
      history.sends.reverse()
    },
  ],
  ['no duplicates', (history) => history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1', 'w:2', 'w:2']))],
  ['reads are monotonic and skip nothing', (history) => history.reads.push(read(1, 'w:1'))],
  [
    'no delayed record is read early',
    (history) => history.topics.set('t', { ...history.topics.get('t'), delayMs: 1_000 }),
  ],
  [
    'no dirty reads',
    (history) => {
      history.sends.push(sent(['w:3'], { outcome: 'unknown', baseOffset: -1 }))
      history.reads.push({ ...read(3, 'w:3', 's'), atMs: 60 })
    },
  ],
  [
    'at-least-once delivery',
    (history) => history.expectedRecords.push({ topic: 't', partition: 0, baseOffset: 2, labels: ['w:2'] }),
  ],
  [
    'groups resume at their committed offsets',
    (history) => history.consumerSessions.push(sessionOf(0, ['w:0'], { committed: new Map([['t-0', 1]]) })),
  ],
  [
    'group consumers survive faults',
    (history) => history.consumerSessions.push(failedSession(true), failedSession(false)),
  ],
  ['replicas are equal', (history) => history.finalLogs[0]?.replicas.get(2)?.fill(0)],
  [
    'no aborted reads',
    (history) => {
      history.sends.splice(1, 1, sent(['w:2'], { outcome: 'refused', isRetrying: false, baseOffset: -1 }))
    },
  ],
  [
    'retrying producers succeed',
    (history) => {
      const error = { code: 'OUT_OF_ORDER_SEQUENCE_NUMBER', isRetriable: false }
      history.sends.push(sent(['w:3'], { outcome: 'unknown', baseOffset: -1, error }))
    },
  ],
  [
    'high watermarks are monotonic',
    (history) =>
      history.endReads.push({ topic: 't', partition: 0, endOffset: 2, invokedMs: 28, endedMs: 29 }),
  ],
  [
    'ISR members have all committed records',
    (history) => history.observations.splice(1, 0, observationOf(30, [batch(0, 2), batch(2)], [1, 2])),
  ],
  [
    'proposed ISR members have all committed records',
    (history) => {
      const observationAt = (atMs: number) => observationOf(atMs, [batch(0, 2), batch(2)], [1, 2])
      history.observations.splice(1, 1, observationAt(40), observationAt(41))
      history.proposals.push(proposalOf(41, [1, 2, 3]))
    },
  ],
  [
    'cleanup stays below the high watermark',
    (history) => {
      const observation = observationOf(41, [batch(0, 2), batch(2)])
      const replicas = observation.replicas.map((replica) =>
        replica.topic === 't' && replica.node === 3 ? { ...replica, cleanedOffset: 4 } : replica,
      )
      history.observations.push({ ...observation, replicas })
    },
  ],
  [
    'ISR expansions were proposed',
    (history) => {
      const wider = (nodes: readonly number[]) =>
        changed(history.metadataStates.at(-1)?.image ?? firstImage, partitionChange({ isr: nodes }))
      history.leaders.push({ epoch: 2, leader: 3, follower: 1, highWatermark: 2, atMs: 41 })
      history.metadataStates = [
        ...history.metadataStates,
        { endOffset: 3, epoch: 2, seenMs: 42, image: wider([1, 2, 3]) },
      ]
    },
  ],
  [
    'no unsolicited votes',
    (history) =>
      history.votes.push({
        epoch: 1,
        voter: 'node 3 on another disk',
        anyDisk: 'node 3',
        candidate: 1,
        onDisk: { epoch: 1, candidate: 1 },
      }),
  ],
  [
    'checkpoints and snapshots match the log',
    (history) =>
      history.stoppedReplicas.splice(1, 1, stoppedOn(2, { epochs: [{ epoch: 1, startOffset: 2 }] })),
  ],
  [
    'indexes match their segments',
    (history) =>
      history.stoppedSegments.splice(1, 1, segmentOn(2, { offsetEntries: [{ offset: 5, position: 90 }] })),
  ],
  [
    'log matching',
    (history) =>
      history.writtenBatches.push({ ...batch(2), checksum: 1, atMs: 40, topic: 't', partition: 0, node: 3 }),
  ],
  [
    'leader epochs are monotonic',
    (history) => {
      const [first] = history.metadataStates
      if (first !== undefined)
        history.metadataStates = [...history.metadataStates, { ...first, endOffset: 3 }]
    },
  ],
  [
    'acknowledged records are on min.insync.replicas disks',
    (history) => {
      // With only node 1 in the ISR and no proposals, only the number of disks is wrong.
      history.proposals.splice(0)
      const image = changed(firstImage, partitionChange({ isr: [1] }))
      history.metadataStates = [{ endOffset: 1, epoch: 1, seenMs: 1, image }]
      history.observations.splice(1, 1, observationOf(40, [batch(0, 2), batch(2)], [1]))
    },
  ],
  [
    'no truncation of committed records',
    // Node 3 has left the ISR by then, and two disks are enough.
    (history) => history.observations.push(observationOf(41, [batch(0, 2), batch(2)], [1, 2])),
  ],
  [
    'segments are dropped only after their upload',
    (history) => {
      history.topics.set('t', { ...history.topics.get('t'), isTiered: true })
      const observation = observationOf(41, [batch(0, 2), batch(2)], [1, 2, 3])
      const replicas = observation.replicas.map((replica) => ({ ...replica, startOffset: 2 }))
      history.observations.push({ ...observation, replicas })
    },
  ],
  [
    'metadata snapshots match the log',
    (history) => history.metadataSnapshots.push({ node: 1, endOffset: 2, epoch: 2, bytes: Buffer.alloc(0) }),
  ],
  ['no unclean elections', (history) => elect(history, [1, 2], 3)],
  [
    'no acks from stale leaders',
    (history) => {
      history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1', 'w:2'], [0, 1, 2], [batch(0, 2, 1), batch(2)]))
      history.sends.splice(1, 1, sent(['w:2'], { baseOffset: 2, invokedMs: 21, endedMs: 25 }))
    },
  ],
  [
    'one vote per epoch',
    (history) => {
      history.voteRequests.push({ epoch: 1, voter: 'node 2', candidate: 3 })
      const onDisk = { epoch: 1, candidate: 3 }
      history.votes.push({ epoch: 1, voter: 'node 2 on its disk', anyDisk: 'node 2', candidate: 3, onDisk })
    },
  ],
  [
    'votes are synced before they are sent',
    (history) => {
      history.voteRequests.push({ epoch: 2, voter: 'node 2', candidate: 3 })
      const onDisk = { epoch: 1, candidate: 1 }
      history.votes.push({ epoch: 2, voter: 'node 2 on its disk', anyDisk: 'node 2', candidate: 3, onDisk })
    },
  ],
  [
    'metadata is synced before it is acknowledged',
    (history) => history.metadataAccepted.push({ node: 2, endOffset: 3, endOnDisk: 2 }),
  ],
  [
    'quorum leaders commit in their own epoch',
    (history) =>
      history.leaders.splice(1, 1, { epoch: 2, leader: 2, follower: 1, highWatermark: 2, atMs: 36 }),
  ],
  [
    'one quorum leader per epoch',
    (history) => history.leaders.push({ epoch: 1, leader: 3, follower: 1, highWatermark: 0, atMs: 37 }),
  ],
  [
    'committed metadata is durable',
    (history) => history.leaders.push({ epoch: 1, leader: 1, follower: 2, highWatermark: 1, atMs: 38 }),
  ],
  [
    'one partition owner per generation',
    ({ joins }) =>
      joins.push({ group: 'g', member: 'c', generation: 2, assignment: ['t-0'], invokedMs: 4, endedMs: 5 }),
  ],
  [
    'one owner per partition',
    ({ ownerships }) =>
      ownerships.push(
        { reader: 'a', partition: 't-0', assignedMs: 1, confirmedMs: 5 },
        { reader: 'b', partition: 't-0', assignedMs: 4, confirmedMs: 6 },
      ),
  ],
  ['handovers are orderly', ({ handoverFaults }) => handoverFaults.push('a was assigned t-0 twice')],
  [
    'no commits from stale generations',
    ({ commits }) =>
      commits.push({ group: 'g t-0', offset: 2, invokedMs: 5, acknowledgedMs: 6, generation: 1 }),
  ],
  [
    'rebalances complete',
    ({ joins }) =>
      joins.push({ group: 'g', member: 'c', generation: 3, assignment: [], invokedMs: 4, endedMs: 27_000 }),
  ],
  [
    'liveness',
    ({ milestones }) => milestones.push({ what: 'every partition has a leader', tookMs: 11, limitMs: 10 }),
  ],
  [
    'timestamp lookups match the log',
    ({ timeLookups }) => timeLookups.push({ topic: 't', partition: 0, timestampMs: 1_002, offset: 1 }),
  ],
  [
    'deleted records stay deleted',
    ({ deletionRequests, deletions, startReads }) => {
      deletionRequests.push(deletionAt(1_000, 2))
      deletions.push(deletionAt(1_000, 2))
      startReads.push({
        topic: 't',
        partition: 0,
        startOffset: 1,
        leader: 1,
        invokedMs: 1_001,
        endedMs: 1_002,
      })
    },
  ],
  [
    'compaction keeps the latest value',
    ({ keyedLogs }) =>
      keyedLogs.push({ topic: 'k', partition: 0, node: 2, records: [{ offset: 0, key: 'a', label: 'v0' }] }),
  ],
  [
    'metadata changes are linearizable',
    ({ metadataChanges }) =>
      metadataChanges.push({ what: { kind: 'delete', topic: 't' }, invokedMs: 2, confirmedMs: 3 }),
  ],
  [
    'writable during a lasting fault',
    ({ writeProbes }) =>
      writeProbes.push({
        fault: 'hung disk',
        topic: 't',
        partition: 0,
        startMs: 1,
        endMs: Number.POSITIVE_INFINITY,
      }),
  ],
  [
    'committed offsets are durable',
    (history) => history.offsetReads.push({ group: 'g', offset: 2, invokedMs: 9 }),
  ],
  [
    'delayed commits only repeat records',
    ({ delayed }) => {
      delayed.commits.push(...[0, 1, 500].map((ms) => ({ offset: ms, invokedMs: ms, acknowledgedMs: ms })))
      delayed.fetches.push({ foundIndex: 0, commitCount: 3 })
    },
  ],
]

/** Elects `leader` while the ISR is `isr`. */
function elect(history: History, isr: readonly number[], leader: number): void {
  const before = changed(firstImage, partitionChange({ isr }))
  const after = changed(before, partitionChange({ leader, isr: [leader] }))
  history.metadataStates = [
    { endOffset: 1, epoch: 1, seenMs: 1, image: before },
    { endOffset: 2, epoch: 1, seenMs: 2, image: after },
  ]
}
