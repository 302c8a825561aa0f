/** Explain (1003): Sluice's API for `sluice explain`. It reports this broker's history, leaders and coordinators. */

import type { TopicPartition } from '../../common/partitions.ts'
import { committedOffset } from '../../coordination/groups/state.ts'
import { tierProblemOf } from '../../coordination/tiering/tier-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  EXPLAIN_PARTITIONS_MAX,
  type ExplainRequest,
  type ExplainResponse,
  explain,
} from '../../protocol/extensions/explain.ts'
import { recentWindowStartMs } from '../../runtime/history/recent-values.ts'
import { explainCompaction } from '../explain/compaction.ts'
import { explainDelay, nextDueMsOf } from '../explain/delay.ts'
import { explainReplicas, explainReplication } from '../explain/replication.ts'
import { explainRetention } from '../explain/retention.ts'
import { explainTiering } from '../explain/tiering.ts'
import { openProducerOf, openTransactions } from '../explain/transactions.ts'
import type { Partition } from '../partitions/partition.ts'
import { scrubLimits } from '../scrub/limits.ts'
import { denialCode, needs } from './common/access.ts'
import { type AccessTo, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

/** A consumer that has not fetched for this long is still handling its last response. */
/** After its handler has thrown, kafkajs waits for up to 5 s and a back-off before it fetches again. */
const BUSY_MS_MIN = 8_000
const BUSY_CONSUMERS_MAX = 100

export const explainError = (_request: unknown, code: number, errorMessage: string | null) => ({
  throttleTimeMs: 0,
  errorCode: code,
  errorMessage,
})

const access: AccessTo<typeof explain> = needs(
  ({ groupId, topics }: ExplainRequest, permissions) =>
    topics.reduce(
      (code, { name }) => code || denialCode(permissions, 'DESCRIBE', 'Topic', name),
      groupId === null ? 0 : denialCode(permissions, 'DESCRIBE', 'Group', groupId),
    ),
  explainError,
)

function withWireTime<Event extends { readonly timeMs: number }>(event: Event) {
  return { ...event, timeMs: BigInt(event.timeMs) }
}

function explainStorage(broker: BrokerServices, { log, records }: Partition, nowMs: number) {
  const { settings, quorum, config } = broker
  const { state } = records
  const { tiering } = log.config
  const input = log.retentionInput(nowMs)
  if (state === null || tiering === null)
    return explainRetention(input, settings.number('log.retention.check.interval.ms'))

  return explainTiering({
    state,
    tiering,
    input,
    lastStableOffset: log.lastStableOffset,
    problem: tierProblemOf(quorum.image, config.nodeId),
    taskIntervalMs: settings.number('remote.log.manager.task.interval.ms'),
  })
}

function explainCleaner({ logs, settings }: BrokerServices, { topic, index }: Partition, nowMs: number) {
  const log = logs.log(topic, index)
  if (log === null) return []
  const { config, logStartOffset, logEndOffset, lastStableOffset } = log
  const firstDirtyOffset = Math.max(logStartOffset, logs.cleanedOffsetOf(log) ?? 0)
  return explainCompaction({
    nowMs,
    config,
    firstDirtyOffset,
    firstDirtyMs: log.arrivals.timeOf(firstDirtyOffset) ?? nowMs,
    logEndOffset,
    lastStableOffset,
    purgeableMs: log.cleanup.purgeableMs,
    endsWithTombstone: log.cleanup.endsWithTombstone,
    backoffMs: settings.number('log.cleaner.backoff.ms'),
  })
}

function leaderOf(broker: BrokerServices, id: TopicPartition, nowMs: number): ExplainResponse['leaders'] {
  const partition = broker.partitions.byName(id.topic, id.partition)
  if (typeof partition === 'number' || partition.leaderError(-1) !== 0) return []
  const { log } = partition
  const findings = [
    ...explainReplication(partition, {
      image: broker.quorum.image,
      impairments: broker.health.impairments,
      throttle: broker.partitions.replication.leaderThrottle,
      monotonicMs: broker.world.clock.monotonicMs(),
    }),
    ...explainStorage(broker, partition, nowMs),
    ...explainCleaner(broker, partition, nowMs),
    ...explainDelay(partition, nowMs),
  ]
  return [
    {
      ...id,
      logStartOffset: BigInt(partition.records.logStartOffset),
      localStartOffset: partition.records.hasRemoteRecords ? BigInt(log.logStartOffset) : -1n,
      lastStableOffset: BigInt(log.lastStableOffset),
      highWatermark: BigInt(log.highWatermark),
      recentRecords: BigInt(log.recentRecordCount(nowMs)),
      findings,
      brokerId: broker.config.nodeId,
      nextDueMs: BigInt(Math.ceil(nextDueMsOf(partition, nowMs) ?? -1)),
      ...openProducerOf(log, nowMs),
    },
  ]
}

function within<Found extends TopicPartition>(
  partitions: readonly TopicPartition[],
  all: readonly Found[],
): Found[] {
  const names = new Set(partitions.map(({ topic, partition }) => `${partition} ${topic}`))
  return all.filter(({ topic, partition }) => names.has(`${partition} ${topic}`))
}

function corruptionsIn(
  { repairs, config }: BrokerServices,
  partitions: readonly TopicPartition[],
): ExplainResponse['corruptions'] {
  return within(partitions, repairs.corruptions)
    .slice(0, scrubLimits.listedRangesMax)
    .map((one) => ({ ...one, brokerId: config.nodeId }))
}

function commitsOf(
  broker: BrokerServices,
  groupId: string,
  partitions: readonly TopicPartition[],
  nowMs: number,
): ExplainResponse['commits'] {
  const coordinator = broker.groups.of(groupId)
  const earlier = typeof coordinator === 'number' ? null : coordinator.stateAtWindowStart(nowMs)
  if (typeof coordinator === 'number' || earlier === null) return []
  return partitions.flatMap((id) => {
    const [from, to] = [earlier, coordinator.state].map((state) =>
      committedOffset(state, groupId, id.topic, id.partition),
    )
    // The position before a first commit is unknown.
    if (from === undefined && to !== undefined) return []
    return [{ ...id, recentRecords: (to?.offset ?? 0n) - (from?.offset ?? 0n) }]
  })
}

function busyConsumersOf(
  { gateway, world }: BrokerServices,
  partitions: readonly TopicPartition[],
): ExplainResponse['busyConsumers'] {
  const consumers: ExplainResponse['busyConsumers'][number][] = []
  for (const { lastResponse } of gateway.forwarders.values()) {
    const busyMs = Math.floor(world.clock.monotonicMs() - (lastResponse?.sentMs ?? Number.POSITIVE_INFINITY))
    if (lastResponse === null || busyMs < BUSY_MS_MIN) continue
    const read = within(partitions, lastResponse.partitions)
    if (read.length > 1)
      consumers.push({
        busyMs: Math.min(busyMs, 2 ** 31 - 1),
        partitions: read.map((one) => ({ ...one, nextOffset: BigInt(one.nextOffset) })),
      })
  }
  return consumers.slice(0, BUSY_CONSUMERS_MAX)
}

export const explainHandler = serve(explain, access, (request, call, permissions) => {
  const { broker } = call
  const { groupId, topics } = request
  const partitions = topics.flatMap(({ name, partitions }) =>
    partitions.map((partition) => ({ topic: name, partition })),
  )
  if (partitions.length > EXPLAIN_PARTITIONS_MAX) {
    const message = `A request may name at most ${EXPLAIN_PARTITIONS_MAX} partitions.`
    call.reply(explainError(request, errorCode.INVALID_REQUEST, message))
    return
  }
  const nowMs = broker.world.clock.wallMs()
  call.reply({
    ...explainError(request, errorCode.NONE, null),
    nowMs: BigInt(nowMs),
    windowMs: nowMs - recentWindowStartMs(nowMs),
    groupEvents: groupId === null ? [] : broker.groups.history.of(groupId).map(withWireTime),
    commits: groupId === null ? [] : commitsOf(broker, groupId, partitions, nowMs),
    commitWaitPercent: groupId === null ? 0 : (broker.groups.commitWaits.waitingGroups().get(groupId) ?? 0),
    busyConsumers: groupId === null ? [] : busyConsumersOf(broker, partitions),
    missedRanges: (groupId === null ? [] : partitions).flatMap((id) =>
      broker.missedRecords.of(id.topic, id.partition).map((range) => ({ ...id, ...withWireTime(range) })),
    ),
    partitionEvents: partitions
      .map((id) => ({ ...id, events: broker.isrChanges.historyOf(id.topic, id.partition).map(withWireTime) }))
      .filter(({ events }) => events.length > 0),
    leaders: partitions.flatMap((id) => leaderOf(broker, id, nowMs)),
    corruptions: corruptionsIn(broker, partitions),
    replicaFindings: within(
      partitions,
      explainReplicas(broker.config.nodeId, broker.partitions.leaderWaits, broker.logs.strays.keptRecords()),
    ),
    ...openTransactions(
      { transactions: broker.transactions, image: broker.quorum.image, nowMs },
      topics,
      (id) => permissions.allows('DESCRIBE', 'TransactionalId', id),
    ),
  })
})
