/** Runs a connector's task in a test, without a worker or a broker. */

import { resolve } from 'node:path'
import type { Client, PartitionOffset, TopicPartition } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import { type Properties, parseConfig } from '../../../common/config/keys.ts'
import { blameOf } from '../../../common/failures.ts'
import { type Log, silentLog } from '../../../runtime/log.ts'
import { nodeHttpClient } from '../../../runtime/node/http/client.ts'
import { nodeRandom } from '../../../runtime/node/random.ts'
import { createNodeClock } from '../../../runtime/node/timers/clock.ts'
import type { Random } from '../../../runtime/random.ts'
import type {
  Connector,
  OffsetReader,
  PluginWorld,
  SinkConnector,
  SinkTaskContext,
  SourceConnector,
  TaskContext,
} from './connector.ts'
import {
  type ConnectRecord,
  type SinkRecord,
  type SourceOffset,
  type SourcePartition,
  type SourceRecord,
  sourcePartitionKey,
} from './records.ts'

export interface HarnessOptions extends Partial<PluginWorld> {
  /** Only for a connector that uses `context.client`. */
  readonly client?: Client
  readonly log?: Log
  readonly random?: Random
  readonly maxTasks?: number
  readonly taskId?: number
}

interface Harness extends AsyncDisposable {
  /** What the connector returned. */
  readonly taskConfigs: readonly Properties[]
  /** The task's current warnings, by subject. */
  readonly warnings: ReadonlyMap<string, string>
  /** Does not flush or commit, so a new harness continues as after a crash. */
  stop(): Promise<void>
}

export interface SourceHarness extends Harness {
  /** Pass it to the next harness to test a restart. */
  readonly offsets: Map<string, SourceOffset>
  /** What the task passed to `context.halt`. */
  readonly halts: readonly { readonly partition: SourcePartition; readonly error: Error }[]
  /** Polls once, acknowledges the records and stores their offsets. */
  poll(): Promise<readonly SourceRecord[]>
  /** Polls until there are at least `count` records. */
  take(count: number): Promise<SourceRecord[]>
}

export interface SinkHarness extends Harness {
  readonly errors: readonly { readonly record: SinkRecord; readonly error: Error }[]
  /** The records at which `context.handleFailure` halted a partition. Its later records are not delivered. */
  readonly halts: readonly { readonly record: Pick<SinkRecord, 'original'>; readonly error: Error }[]
  /** What the task passed to `context.reportSkipped`. */
  readonly skips: SinkHarness['halts']
  readonly seeks: readonly PartitionOffset[]
  /** What the task passed to `context.commit`, by `TOPIC-PARTITION`. Pass it to the next harness to test a restart. */
  readonly committed: Map<string, PartitionOffset>
  /** Opens new partitions first. The defaults are topic `test`, partition 0 and the next offset. */
  put(
    records: readonly (Partial<ConnectRecord> &
      Partial<Pick<SinkRecord, 'offset' | 'topicId' | 'hasKeySuffix'>>)[],
  ): Promise<void>
  /** Returns the offsets that the worker would commit. */
  commit(isClosing?: boolean): Promise<readonly PartitionOffset[]>
  /** Takes the partitions from the task, as a rebalance does. */
  close(partitions: readonly TopicPartition[]): Promise<void>
  /** Closes the topic's partitions as after its deletion, and forgets their offsets. */
  deleteTopic(name: string): Promise<void>
  /** By `TOPIC-PARTITION`. Their records are still delivered. */
  readonly paused: ReadonlySet<string>
}

/** Starts the connector, and returns what its task needs. */
async function prepare<Config>(
  connector: Connector<Config>,
  properties: Properties,
  options: HarnessOptions,
  reader: OffsetReader,
) {
  const { clock = createNodeClock({ keepsAlive: true }), http = nodeHttpClient } = options
  const stopping = new AbortController()
  const warnings = new Map<string, string>()
  const contextOf = (own: Properties): TaskContext & OffsetReader => ({
    ...reader,
    clock,
    http,
    connectorName: 'test',
    taskId: options.taskId ?? 0,
    properties: own,
    log: options.log ?? silentLog,
    random: options.random ?? nodeRandom,
    signal: stopping.signal,
    get client(): Client {
      if (options.client === undefined) throw new Error('Pass the harness a client')
      return options.client
    },
    resolvePath: async (path) => resolve(path),
    checkHost() {},
    setGauge() {},
    setWarning: (subject, message) =>
      void (message === null ? warnings.delete(subject) : warnings.set(subject, message)),
    watch: (_, work) => work,
  })

  const instance = await connector.start?.(
    parseConfig(connector.config, properties),
    Object.assign(contextOf(properties), {
      requestTaskReconfiguration() {},
      fail: (error: Error) => stopping.abort(error),
    }),
  )
  const taskConfigs = (await instance?.taskConfigs(options.maxTasks ?? 1)) ?? [{}]
  const merged = { ...properties, ...taskConfigs[options.taskId ?? 0] }

  const lifecycle = (task: { stop?(): unknown }): Harness => {
    let stopped: Promise<void> | undefined
    const stop = (): Promise<void> =>
      (stopped ??= (async () => {
        stopping.abort()
        await task.stop?.()
        await instance?.stop?.()
      })())
    return { taskConfigs, warnings, stop, [Symbol.asyncDispose]: stop }
  }
  return { config: parseConfig(connector.config, merged, () => true), context: contextOf(merged), lifecycle }
}

/** Starts one task of a source connector without a worker or a cluster, for a test. */
export async function testSource<Config>(
  connector: SourceConnector<Config>,
  properties: Properties,
  options: HarnessOptions & { readonly offsets?: Map<string, SourceOffset> } = {},
): Promise<SourceHarness> {
  const { offsets = new Map<string, SourceOffset>() } = options
  const { config, context, lifecycle } = await prepare(connector, properties, options, {
    readOffset: async (partition) => offsets.get(sourcePartitionKey(partition)) ?? null,
    readOffsets: async (partitions) => partitions.map((one) => offsets.get(sourcePartitionKey(one)) ?? null),
  })
  const halts: SourceHarness['halts'][number][] = []
  const halt = (partition: SourcePartition, error: Error): void => void halts.push({ partition, error })
  const task = await connector.startTask(
    config,
    Object.assign(context, { isExactlyOnce: false, halt, resume() {} }),
  )

  let nextOffset = 0
  const poll = async (): Promise<readonly SourceRecord[]> => {
    const records = await task.poll()
    if (records.length === 0 && task.offsetsOf === undefined) return records
    const results = records.map(({ topic, partition = 0, timestampMs = context.clock.wallMs() }) => ({
      topic,
      partition,
      timestampMs,
      offset: nextOffset++,
    }))
    await task.onAcknowledged?.(records, results)
    for (const { sourcePartition, sourceOffset } of records)
      if (sourcePartition && sourceOffset) offsets.set(sourcePartitionKey(sourcePartition), sourceOffset)
    for (const { partition, offset } of (await task.offsetsOf?.(records, results)) ?? [])
      offsets.set(sourcePartitionKey(partition), offset)
    await task.onOffsetsCommitted?.()
    return records
  }

  const take = async (count: number): Promise<SourceRecord[]> => {
    let records: SourceRecord[] = []
    while (records.length < count && !context.signal.aborted) records = records.concat(await poll())
    return records
  }
  return { ...lifecycle(task), offsets, halts, poll, take }
}

/** What a sink task's context records. */
class SinkEffects {
  readonly errors: SinkHarness['errors'][number][] = []
  readonly halts: SinkHarness['halts'][number][] = []
  readonly skips: SinkHarness['skips'][number][] = []
  readonly seeks: PartitionOffset[] = []
  readonly paused = new Set<string>()
  readonly positions = new Map<string, PartitionOffset>()

  /** The offset before which a partition has halted. */
  limitOf(partition: TopicPartition): number {
    const halted = this.halts
      .map(({ record }) => record.original)
      .filter((one) => partitionName(one) === partitionName(partition))
    return Math.min(...halted.map(({ offset }) => offset))
  }

  capped(offsets: Iterable<PartitionOffset>): PartitionOffset[] {
    return [...offsets].map((one) => ({ ...one, offset: Math.min(one.offset, this.limitOf(one)) }))
  }

  contextOf(
    toleratesErrors: boolean,
    committed: Map<string, PartitionOffset>,
  ): Omit<SinkTaskContext, keyof TaskContext> {
    return {
      toleratesErrors,
      reportError: (record, error) => {
        if (!toleratesErrors) throw error
        this.errors.push({ record, error })
      },
      handleFailure: (record, error) => {
        const blame = blameOf(error)
        if (blame === 'transient') throw error
        const isSkipped = blame === 'record' && toleratesErrors
        if (isSkipped) this.errors.push({ record: record as SinkRecord, error })
        else this.halts.push({ record, error })
        return isSkipped ? 'skipped' : 'halted'
      },
      reportSkipped: (record, error) => void this.skips.push({ record, error }),
      seek: (position) => {
        this.seeks.push(position)
        this.positions.set(partitionName(position), position)
      },
      pause: (partitions) => {
        for (const partition of partitions) this.paused.add(partitionName(partition))
      },
      resume: (partitions) => {
        for (const partition of partitions) this.paused.delete(partitionName(partition))
      },
      requestCommit() {},
      setLastCommit() {},
      processed: async () => this.capped(this.positions.values()),
      async commit(offsets) {
        for (const offset of offsets) committed.set(partitionName(offset), offset)
        return true
      },
      committed: async (partitions) => partitions.flatMap((one) => committed.get(partitionName(one)) ?? []),
    }
  }
}

/** Starts one task of a sink connector without a worker or a cluster, for a test. */
export async function testSink<Config>(
  connector: SinkConnector<Config>,
  properties: Properties,
  options: HarnessOptions &
    Partial<Pick<SinkHarness, 'committed'>> & { readonly toleratesErrors?: boolean } = {},
): Promise<SinkHarness> {
  const { toleratesErrors = false, committed = new Map<string, PartitionOffset>() } = options
  const { config, context, lifecycle } = await prepare(connector, properties, options, {
    readOffset: async () => null,
    readOffsets: async (partitions) => partitions.map(() => null),
  })
  const effects = new SinkEffects()
  const { errors, halts, skips, seeks, paused, positions } = effects
  const task = await connector.startTask(
    config,
    Object.assign(context, effects.contextOf(toleratesErrors, committed)),
  )
  const close = async (partitions: readonly TopicPartition[]): Promise<void> => {
    for (const partition of partitions) positions.delete(partitionName(partition))
    await task.close?.(partitions)
  }

  return {
    ...lifecycle(task),
    errors,
    halts,
    skips,
    seeks,
    paused,
    committed,
    async put(inputs) {
      const records: SinkRecord[] = []
      for (const input of inputs) {
        const {
          topic = 'test',
          partition = 0,
          timestampMs = context.clock.wallMs(),
          key = null,
          value = null,
        } = input
        const name = partitionName({ topic, partition })
        if (!positions.has(name)) await task.open?.([{ topic, partition }])
        const offset = input.offset ?? positions.get(name)?.offset ?? 0
        positions.set(name, { topic, partition, offset: offset + 1 })

        const place = { topic, partition, offset, timestampMs }
        const original = { ...place, leaderEpoch: -1, key: null, value: null, headers: [] }
        const { keySchema = null, valueSchema = null, headers = [], topicId, hasKeySuffix } = input
        if (offset < effects.limitOf(place))
          records.push({
            ...place,
            topicId,
            key,
            keySchema,
            value,
            valueSchema,
            headers,
            original,
            ...(hasKeySuffix && { hasKeySuffix }),
          })
      }
      await task.put(records)
    },
    async commit(isClosing = false) {
      if (task.preCommit)
        return effects.capped(await task.preCommit(effects.capped(positions.values()), isClosing))
      await task.flush?.()
      return effects.capped(positions.values())
    },
    close,
    async deleteTopic(name) {
      const partitions = [...positions.values()].filter(({ topic }) => topic === name)
      await task.onTopicDeleted?.(partitions)
      for (const partition of partitions) committed.delete(partitionName(partition))
      await close(partitions)
    },
  }
}
