/** Runs the Iceberg sink's task as a worker would, over a topic in memory. Unlike `testSink`, it delivers again after a seek. */
import { blameOf } from '../../../../../src/common/failures.ts'
import { silentLog } from '../../../../../src/runtime/log.ts'
import { nodeHttpClient } from '../../../../../src/runtime/node/http/client.ts'
import { nodeRandom } from '../../../../../src/runtime/node/random.ts'
import { parseConfig } from '../../../../../src/services/connect/api/index.ts'
import { icebergSink, openCatalog } from '../../../../../src/services/connect/connectors/iceberg/connector.ts'
import { Table } from '../../../../../src/services/connect/connectors/iceberg/table.ts'

/** Its time passes when the test says so. Pauses end at once, and deadlines never. */
export class SteppedClock {
  nowMs = Date.now()
  wallMs = () => this.nowMs
  monotonicMs = () => this.nowMs
  schedule(delayMs, callback) {
    if (delayMs < 10_000) setImmediate(callback)
    return { cancel() {} }
  }
}

export class Topic {
  id = 'id-1'
  startOffset = 0
  partitions = [[], [], []]
  /** The group's offsets, by partition. */
  group = []

  admin = {
    describeTopics: async () => [{ name: 't', topicId: this.id }],
    listOffsets: async (partitions) => partitions.map((one) => ({ ...one, offset: this.startOffset })),
  }

  send(values, { partition = 0, schema = null, ...rest } = {}) {
    const log = this.partitions[partition]
    for (const value of values) {
      const original = {
        topic: 't',
        partition,
        offset: log.length,
        timestampMs: 0,
        key: null,
        headers: [],
        ...rest,
      }
      log.push({ ...original, topicId: this.id, value, valueSchema: schema, original })
    }
  }
}

export class Driver {
  warnings = new Map()
  skipped = []
  halts = []
  /** By partition. */
  offsets = new Map()
  haltedAt = new Map()
  paused = new Set()
  stopping = new AbortController()
  #failedBatch = null

  constructor(configs, { topic = new Topic(), ...context } = {}) {
    const properties = {
      'iceberg.tables': 'db.t',
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
      ...configs,
    }
    this.topic = topic
    this.config = parseConfig(icebergSink.config, properties)
    this.context = {
      connectorName: 'c',
      taskId: 0,
      properties,
      clock: new SteppedClock(),
      http: nodeHttpClient,
      random: nodeRandom,
      log: silentLog,
      signal: this.stopping.signal,
      client: topic,
      resolvePath: async (path) => path,
      setWarning: (subject, message) =>
        message === null ? this.warnings.delete(subject) : this.warnings.set(subject, message),
      setLastCommit: (timestampMs) => (this.lastCommitMs = timestampMs),
      seek: ({ partition, offset }) => this.offsets.set(partition, offset),
      pause: (partitions) => partitions.map(({ partition }) => this.paused.add(partition)),
      resume: (partitions) => partitions.map(({ partition }) => this.paused.delete(partition)),
      requestCommit: () => (this.isCommitRequested = true),
      committed: async (partitions) => partitions.flatMap(({ partition }) => topic.group[partition] ?? []),
      processed: async () =>
        [...this.offsets].map(([partition, offset]) => ({
          topic: 't',
          partition,
          offset: Math.min(offset, this.haltedAt.get(partition) ?? offset),
        })),
      handleFailure: (record, error) => {
        const isSkipped = context.toleratesErrors && blameOf(error) === 'record'
        this[isSkipped ? 'skipped' : 'halts'].push(error.message)
        if (!isSkipped) this.haltedAt.set(record.partition, record.offset)
        return isSkipped ? 'skipped' : 'halted'
      },
      ...context,
    }
  }

  async start(partitions = [0]) {
    this.task = await icebergSink.startTask(this.config, this.context)
    for (const partition of partitions) this.offsets.set(partition, 0)
    this.task.open(partitions.map((partition) => ({ topic: 't', partition })))
    await this.poll()
    return this
  }

  /** Delivers the unread records, or those of a failed `put` again, and waits for the maintenance. */
  async poll() {
    this.#failedBatch ??= [...this.offsets].flatMap(([partition, offset]) => {
      if (this.paused.has(partition) || this.haltedAt.has(partition)) return []
      this.offsets.set(partition, this.topic.partitions[partition].length)
      return this.topic.partitions[partition].slice(offset)
    })
    await this.task.put(this.#failedBatch)
    this.#failedBatch = null
    if (this.isCommitRequested) await this.commitOffsets(false)
    await this.task.stop()
  }

  async commitOffsets(isClosing) {
    this.isCommitRequested = false
    for (const one of await this.task.preCommit(await this.context.processed(), isClosing))
      this.topic.group[one.partition] = one
  }

  /** Sends the values, and polls when a commit is due. */
  async commit(values = [], options = {}) {
    this.topic.send(values, options)
    this.context.clock.nowMs += this.config['iceberg.control.commit.interval-ms']
    await this.poll()
  }

  async table() {
    this.catalog ??= await openCatalog(this.config, this.context)
    return await Table.load(this.catalog, this.context)
  }
}
