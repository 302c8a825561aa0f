/** The Elasticsearch and OpenSearch sink. `put` returns when the server has responded for every record. */
import {
  DataError,
  defineSink,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
} from '../../api/index.ts'
import { type Action, actionOf } from './actions.ts'
import { type Refusal, writeActions } from './bulk-writer.ts'
import { type ElasticsearchConfig, elasticsearchConfig } from './config.ts'
import { mappingOf } from './documents.ts'
import { describeError, SearchClient } from './search-client.ts'

/** A router can derive any number of index names. */
const MAPPED_INDICES_MAX = 10_000

class ElasticsearchTask implements SinkTask {
  readonly #client: SearchClient
  readonly #config: ElasticsearchConfig
  readonly #context: SinkTaskContext
  readonly #mappedIndices = new Set<string>()

  constructor(client: SearchClient, config: ElasticsearchConfig, context: SinkTaskContext) {
    this.#client = client
    this.#config = config
    this.#context = context
  }

  /** Errors are reported last, so that a retry of the batch does not report them twice. */
  async put(records: readonly SinkRecord[]): Promise<void> {
    const actions: Action[] = []
    const invalid: [SinkRecord, DataError][] = []
    for (const record of records) {
      try {
        const action = actionOf(record, this.#config)
        if (action !== null) actions.push(action)
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        invalid.push([record, error])
      }
    }

    for (const action of actions)
      if (!this.#mappedIndices.has(action.index)) await this.#ensureMapping(action)
    const refusals = await writeActions(this.#client, actions, this.#config, this.#context)
    const shadowed = await this.#shadowed(refusals.filter(({ status }) => status === 409))

    for (const { action, status, error } of refusals) {
      if (status === 409) continue
      const message = `Index ${action.index} refused the document: ${describeError(error)}`
      // Missing privileges, and a closed or missing index, are no fault of the record.
      if (status === 403 || error.type.startsWith('index_')) throw new Error(message)
      this.#reject(
        action.record,
        new DataError(message),
        this.#config['behavior.on.malformed.documents'] !== 'fail',
      )
    }
    for (const [record, error] of invalid)
      this.#reject(record, error, this.#config['drop.invalid.message'] && record.value !== null)
    for (const { record, index } of shadowed) {
      const message = `Index ${index} has a version of the document that is beyond the end of its partition. If the topic was recreated or its keys were repartitioned, use a new index or write.method=upsert`
      this.#context.reportError(record, new DataError(message))
    }
  }

  async #ensureMapping({ record: { topic, value, valueSchema }, index }: Action): Promise<void> {
    const config = this.#config
    if (
      value === null ||
      valueSchema === null ||
      config['schema.ignore'] ||
      config['topic.schema.ignore'].includes(topic)
    )
      return
    await this.#client.ensureMapping(index, mappingOf(valueSchema, config['compact.map.entries']))
    if (this.#mappedIndices.size >= MAPPED_INDICES_MAX) this.#mappedIndices.clear()
    this.#mappedIndices.add(index)
  }

  /**
   * A version conflict normally means that the record was delivered before. But a stored version that is no offset of the
   * partition came from elsewhere, and would hide every update of its document.
   */
  async #shadowed(conflicts: readonly Refusal[]): Promise<Action[]> {
    const storedVersion = ({ error }: Refusal): number =>
      Number(/current version \[(\d+)\]/.exec(error.reason ?? '')?.[1])
    const suspects = conflicts.filter(
      (conflict) =>
        conflict.action.versionedBy === 'offset' && storedVersion(conflict) > conflict.action.record.offset,
    )
    const shadowed: Action[] = []
    const nameOf = ({ action: { record } }: Refusal): string =>
      `${record.original.topic}-${record.original.partition}`
    for (const group of Map.groupBy(suspects, nameOf).values()) {
      const { topic, partition } = (group[0] as Refusal).action.record.original
      const [end] = await this.#context.client.admin.listOffsets([{ topic, partition }], 'latest')
      for (const conflict of group)
        if (storedVersion(conflict) >= (end?.offset ?? Infinity)) shadowed.push(conflict.action)
    }
    return shadowed
  }

  #reject(record: SinkRecord, error: DataError, maySkip: boolean): void {
    const { topic, partition, offset } = record.original
    if (!maySkip || this.#context.toleratesErrors) this.#context.reportError(record, error)
    else this.#context.log.warn('Skipped a record', { topic, partition, offset, reason: error.message })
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
