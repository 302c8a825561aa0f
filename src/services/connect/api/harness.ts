/** Runs a connector's task in a test, without a worker or a broker. */

import { resolve } from 'node:path'
import type { Client, PartitionOffset, TopicPartition } from '../../../client/index.ts'
import { type Log, silentLog } from '../../../runtime/log.ts'
import { createNodeClock } from '../../../runtime/node/clock.ts'
import { nodeHttpClient } from '../../../runtime/node/http/client.ts'
import { type Properties, parseConfig } from './config.ts'
import type {
  Connector,
  OffsetReader,
  PluginWorld,
  SinkConnector,
  SourceConnector,
  TaskContext,
} from './connector.ts'
import {
  type ConnectRecord,
  type SinkRecord,
  type SourceOffset,
  type SourceRecord,
  sourcePartitionKey,
} from './records.ts'

export interface HarnessOptions extends Partial<PluginWorld> {
  /** Only for a connector that uses `context.client`. */
  readonly client?: Client
  readonly log?: Log
  readonly maxTasks?: number
  readonly taskId?: number
}

interface Harness extends AsyncDisposable {
  /** What the connector returned. */
  readonly taskConfigs: readonly Properties[]
  /** Does not flush or commit, so a new harness continues as after a crash. */
  stop(): Promise<void>
}

export interface SourceHarness extends Harness {
  /** Pass it to the next harness to test a restart. */
  readonly offsets: Map<string, SourceOffset>
  /** Polls once, acknowledges the records and stores their offsets. */
  poll(): Promise<readonly SourceRecord[]>
  /** Polls until there are at least `count` records. */
  take(count: number): Promise<SourceRecord[]>
}

export interface SinkHarness extends Harness {
  readonly errors: readonly { readonly record: SinkRecord; readonly error: Error }[]
  readonly seeks: readonly PartitionOffset[]
  /** What the task passed to `context.commit`, by `TOPIC-PARTITION`. Pass it to the next harness to test a restart. */
  readonly committed: Map<string, PartitionOffset>
  /** Opens new partitions first. The defaults are topic `test`, partition 0 and the next offset. */
  put(records: readonly (Partial<ConnectRecord> & { readonly offset?: number })[]): Promise<void>
  /** Returns the offsets that the worker would commit. */
  commit(isClosing?: boolean): Promise<readonly PartitionOffset[]>
  close(partitions: readonly TopicPartition[]): Promise<void>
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
  const contextOf = (own: Properties): TaskContext & OffsetReader => ({
    ...reader,
    clock,
    http,
    connectorName: 'test',
    taskId: options.taskId ?? 0,
    properties: own,
    log: options.log ?? silentLog,
    signal: stopping.signal,
    get client(): Client {
      if (options.client === undefined) throw new Error('Pass the harness a client')
      return options.client
    },
    resolvePath: async (path) => resolve(path),
    setGauge() {},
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
    return { taskConfigs, stop, [Symbol.asyncDispose]: stop }
  }
  return { config: parseConfig(connector.config, merged, () => true), context: contextOf(merged), lifecycle }
}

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
  const task = await connector.startTask(config, Object.assign(context, { isExactlyOnce: false }))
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
  return { ...lifecycle(task), offsets, poll, take }
}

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
  const errors: SinkHarness['errors'][number][] = []
  const seeks: PartitionOffset[] = []
  const positions = new Map<string, PartitionOffset>()
  const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`
  const sinkContext = Object.assign(context, {
    toleratesErrors,
    reportError(record: SinkRecord, error: Error) {
      if (!toleratesErrors) throw error
      errors.push({ record, error })
    },
    seek(position: PartitionOffset) {
      seeks.push(position)
      positions.set(nameOf(position), position)
    },
    pause() {},
    resume() {},
    requestCommit() {},
    async commit(offsets: readonly PartitionOffset[]) {
      for (const offset of offsets) committed.set(nameOf(offset), offset)
      return true
    },
    committed: async (partitions: readonly TopicPartition[]) =>
      partitions.flatMap((one) => committed.get(nameOf(one)) ?? []),
  })
  const task = await connector.startTask(config, sinkContext)
  return {
    ...lifecycle(task),
    errors,
    seeks,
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
        const name = nameOf({ topic, partition })
        if (!positions.has(name)) await task.open?.([{ topic, partition }])
        const offset = input.offset ?? positions.get(name)?.offset ?? 0
        positions.set(name, { topic, partition, offset: offset + 1 })
        const place = { topic, partition, offset, timestampMs }
        const original = { ...place, leaderEpoch: -1, key: null, value: null, headers: [] }
        const { keySchema = null, valueSchema = null, headers = [] } = input
        records.push({ ...place, key, keySchema, value, valueSchema, headers, original })
      }
      await task.put(records)
    },
    async commit(isClosing = false) {
      if (task.preCommit) return await task.preCommit([...positions.values()], isClosing)
      await task.flush?.()
      return [...positions.values()]
    },
    async close(partitions) {
      for (const partition of partitions) positions.delete(nameOf(partition))
      await task.close?.(partitions)
    },
  }
}
