/** The Elasticsearch and OpenSearch sink. `put` returns when the server has responded for every record. */

import { partitionName } from '../../../../client/internal.ts'
import {
  defineSink,
  isRetriable,
  type PartitionOffset,
  type Schema,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '../../api/index.ts'
import { BatchFailures } from '../common/batch-failures.ts'
import { Routing } from '../common/routing.ts'
import { type Action, actionOf, ignoresKey, indexOf, isIgnored, withVersion } from './actions.ts'
import { requestsOf, sendWithRetries } from './bulk-writer.ts'
import { ChangeEvents } from './change-events.ts'
import { type ElasticsearchConfig, elasticsearchConfig } from './config.ts'
import { Conflicts } from './conflicts.ts'
import { mappingOf } from './documents.ts'
import type { Conflict } from './refusals.ts'
import { SearchClient } from './search-client.ts'
import { TopicOwners } from './topic-owners.ts'

/** A router can derive any number of index names. */
const MAPPED_INDICES_MAX = 10_000
const DEFERRAL_MS = 10_000
/** The server creates a deleted index again without a word, so its mapping and its owners are checked again at this age. */
const INDEX_CACHE_MS = 10_000

class ElasticsearchTask implements SinkTask {
  readonly #client: SearchClient
  readonly #config: ElasticsearchConfig
  readonly #context: SinkTaskContext
  readonly #routing: Routing
  readonly #owners: TopicOwners
  readonly #conflicts: Conflicts
  readonly #events: ChangeEvents
  readonly #mappedIndices = new Set<string>()
  /** The partitions that wait for an index, by name. `resumeMs` is null once they are consumed again. */
  readonly #deferred = new Map<string, PartitionOffset & { resumeMs: number | null }>()
  #indicesExpireAtMs = 0

  constructor(client: SearchClient, config: ElasticsearchConfig, context: SinkTaskContext) {
    this.#client = client
    this.#config = config
    this.#context = context
    this.#routing = new Routing(context)
    this.#owners = new TopicOwners(client, context)
    this.#conflicts = new Conflicts(context)
    this.#events = new ChangeEvents(config)
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const failures = new BatchFailures(this.#context, (record, error) => this.#defer(record, error))
    await this.#write(await this.#actionsOf(records, failures), failures)
    await this.#owners.save()

    const due = await this.#conflicts.findDue()
    const mayWrite = ({ action }: Conflict): boolean =>
      !this.#deferred.get(partitionName(action.record.original))?.resumeMs
    await this.#overwrite(due.filter(mayWrite), failures)

    failures.report()
    this.#conflicts.onReported(failures.records)
    this.#resumeDue()
  }

  preCommit(current: readonly PartitionOffset[]): PartitionOffset[] {
    for (const consumed of current) {
      const deferred = this.#deferred.get(partitionName(consumed))
      if (deferred?.resumeMs === null && consumed.offset > deferred.offset) this.#endDeferral(consumed)
    }
    return current.map((consumed) => this.#conflicts.onConsumed(consumed))
  }

  async onTopicDeleted(partitions: readonly TopicPartition[]): Promise<void> {
    const failures = new BatchFailures(this.#context)
    await this.#overwrite(this.#conflicts.heldFor(partitions), failures)
    failures.report()
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      this.#conflicts.discard(partition)
      this.#endDeferral(partition)
    }
  }

  /** Also prepares their indices. It waits only for the first record of each. */
  async #actionsOf(records: readonly SinkRecord[], failures: BatchFailures): Promise<Action[]> {
    const config = this.#config
    this.#expireIndices()
    if (config['key.ignore'] || config['topic.key.ignore'].length > 0) await this.#routing.prepare(records)

    const actions: Action[] = []
    for (const record of records) {
      if (!failures.allows(record) || isIgnored(record, config)) continue
      try {
        const index = indexOf(record.topic, config)
        const id = ignoresKey(record, config) ? this.#positionIdOf(record, index) : null
        const typed = this.#events.withConnectTypes(record)
        const row = id === null ? this.#events.withoutUnchanged(typed) : typed
        const action = actionOf(row, index, id instanceof Promise ? await id : id, config)
        if (this.#needsMapping(action)) await this.#ensureMapping({ ...action, record: typed })
        actions.push(action)
      } catch (error) {
        if (isRetriable(error)) throw error
        failures.add(record, error, config['drop.invalid.message'] && record.value !== null)
      }
    }
    return actions
  }

  #expireIndices(): void {
    const nowMs = this.#context.clock.monotonicMs()
    if (nowMs < this.#indicesExpireAtMs) return
    this.#indicesExpireAtMs = nowMs + INDEX_CACHE_MS
    this.#mappedIndices.clear()
    this.#owners.expire()
  }

  #positionIdOf(record: SinkRecord, index: string): string | Promise<string> {
    const { topicId, partition, offset } = record
    const topic = this.#routing.identifyingTopic(record)
    const id = `${topic}+${partition}+${offset}`
    if (topicId === undefined) return id

    const qualify = (owner: string): string => (owner === topicId ? id : `${id}+${topicId}`)
    const owner = this.#owners.knownOwner(index, topic)
    return owner === undefined ? this.#owners.fetchOwner(index, topic, topicId).then(qualify) : qualify(owner)
  }

  #needsMapping({ record: { topic, value, valueSchema }, index }: Action): boolean {
    const config = this.#config
    if (value === null || valueSchema === null || this.#mappedIndices.has(index)) return false
    return !config['schema.ignore'] && !config['topic.schema.ignore'].includes(topic)
  }

  async #ensureMapping({ record, index }: Action): Promise<void> {
    const mapping = mappingOf(record.valueSchema as Schema, this.#config['compact.map.entries'])
    await this.#client.ensureMapping(index, mapping)
    if (this.#mappedIndices.size >= MAPPED_INDICES_MAX) this.#mappedIndices.clear()
    this.#mappedIndices.add(index)
  }

  async #write(actions: readonly Action[], failures: BatchFailures): Promise<void> {
    const config = this.#config
    const skipsMalformed = config['behavior.on.malformed.documents'] !== 'fail'
    for (const request of requestsOf(actions, config)) {
      const allowed = request.filter(({ record }) => failures.allows(record))
      const outcomes = await sendWithRetries(this.#client, allowed, config, this.#context)

      for (const action of allowed) {
        const outcome = outcomes.get(action)
        if (outcome === undefined) this.#conflicts.onWritten(action)
        else if (outcome instanceof Error) failures.add(action.record, outcome, skipsMalformed)
        else this.#conflicts.hold(outcome)
      }
    }
  }

  #overwrite(conflicts: readonly Conflict[], failures: BatchFailures): Promise<void> {
    const actions = conflicts.map(({ action, version }) => withVersion(action, version))
    return this.#write(
      actions.sort((a, b) => a.record.offset - b.record.offset),
      failures,
    )
  }

  /** Sets a partition aside while one of its indices is blocked or busy, so that the others continue. */
  #defer({ original: { topic, partition, offset } }: SinkRecord, error: Error): void {
    const context = this.#context
    const position = { topic, partition, offset }
    const name = partitionName(position)
    context.seek(position)
    context.pause([{ topic, partition }])
    context.setWarning(name, `Partition ${name} waits at offset ${offset}. ${error.message}`)
    this.#deferred.set(name, { ...position, resumeMs: context.clock.monotonicMs() + DEFERRAL_MS })
  }

  #resumeDue(): void {
    const context = this.#context
    for (const deferred of this.#deferred.values()) {
      if (deferred.resumeMs === null || context.clock.monotonicMs() < deferred.resumeMs) continue
      deferred.resumeMs = null
      context.resume([{ topic: deferred.topic, partition: deferred.partition }])
    }
  }

  #endDeferral(partition: TopicPartition): void {
    const name = partitionName(partition)
    if (this.#deferred.delete(name)) this.#context.setWarning(name, null)
  }
}

export const elasticsearchSink = defineSink({
  name: 'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
  config: elasticsearchConfig,
  validate: (config, context) =>
    SearchClient.create(config, context)
      .then((client) => client.ping())
      .then(
        () => ({}),
        (error: Error) => ({ 'connection.url': error.message }),
      ),
  startTask: async (config, context) =>
    new ElasticsearchTask(await SearchClient.create(config, context), config, context),
})
