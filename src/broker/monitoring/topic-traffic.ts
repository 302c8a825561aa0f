/**
 * Counts what clients produce and fetch, per topic and for the whole broker, under Kafka's `BrokerTopicMetrics` names.
 *
 * Replication is not counted here. Only topics that exist get a series, so clients cannot add any with made-up names.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Counter, MetricDefinition, MetricsRegistry, Scrape } from '../../runtime/metrics/metrics.ts'

function counter(name: string, help: string): MetricDefinition {
  return { name: `kafka_server_brokertopicmetrics_${name}_total`, help, type: 'counter' }
}

const METRICS = {
  messagesIn: counter('messagesin', 'Records appended by producers.'),
  bytesIn: counter('bytesin', 'Bytes of records appended by producers.'),
  bytesOut: counter('bytesout', 'Bytes of records sent to consumers.'),
  produces: counter('totalproducerequests', 'Partitions in Produce requests.'),
  failedProduces: counter('failedproducerequests', 'Partitions in Produce requests that failed.'),
  fetches: counter('totalfetchrequests', "Partitions in the responses to consumers' Fetch requests."),
  failedFetches: counter('failedfetchrequests', "Partitions in consumers' Fetch requests that failed."),
} as const

type Kind = keyof typeof METRICS
type Counts = Record<Kind, number>

const KINDS = Object.keys(METRICS) as Kind[]

function zeroCounts(): Counts {
  return {
    messagesIn: 0,
    bytesIn: 0,
    bytesOut: 0,
    produces: 0,
    failedProduces: 0,
    fetches: 0,
    failedFetches: 0,
  }
}

export class TopicTraffic {
  readonly #image: () => MetadataImage
  readonly #totals: Readonly<Record<Kind, Counter>>
  readonly #byTopic = new Map<string, Counts>()
  /** Takes the counts of unknown topics, and is never read. */
  readonly #discarded = zeroCounts()

  constructor(metrics: MetricsRegistry, image: () => MetadataImage) {
    this.#image = image
    const totals = KINDS.map((kind) => [kind, metrics.counter(METRICS[kind].name, METRICS[kind].help)])
    this.#totals = Object.fromEntries(totals) as Record<Kind, Counter>
  }

  onAppended(topic: string, recordCount: number, sizeBytes: number): void {
    const counts = this.#countsOf(topic)
    counts.messagesIn += recordCount
    counts.bytesIn += sizeBytes
    this.#totals.messagesIn.add(recordCount)
    this.#totals.bytesIn.add(sizeBytes)
  }

  /** Call once for each partition of a Produce request. `name` is empty if only the id is known. */
  onProduceCompleted(name: string, topicId: string, hasFailed: boolean): void {
    const counts = this.#countsOf(name || this.#nameOf(topicId))
    counts.produces++
    this.#totals.produces.add()
    if (!hasFailed) return
    counts.failedProduces++
    this.#totals.failedProduces.add()
  }

  /** Call once for each partition of a Fetch response. */
  onFetched(name: string, topicId: string, sizeBytes: number, hasFailed: boolean): void {
    const counts = this.#countsOf(name || this.#nameOf(topicId))
    counts.fetches++
    counts.bytesOut += sizeBytes
    this.#totals.fetches.add()
    this.#totals.bytesOut.add(sizeBytes)
    if (!hasFailed) return
    counts.failedFetches++
    this.#totals.failedFetches.add()
  }

  onTopicDeleted(name: string): void {
    this.#byTopic.delete(name)
  }

  *collect(scrape: Scrape): Generator<void, void> {
    for (const [topic, counts] of this.#byTopic) {
      const labels = { topic }
      for (const kind of KINDS) scrape.add(METRICS[kind], labels, counts[kind])
      yield
    }
  }

  #nameOf(topicId: string): string {
    return this.#image().topics.get(topicId)?.name ?? ''
  }

  #countsOf(topic: string): Counts {
    const known = this.#byTopic.get(topic)
    if (known !== undefined) return known
    if (!this.#image().topicIds.has(topic)) return this.#discarded
    const counts = zeroCounts()
    this.#byTopic.set(topic, counts)
    return counts
  }
}
