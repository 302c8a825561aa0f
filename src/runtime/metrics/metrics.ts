/**
 * Counters, gauges and histograms, and their collection for a scrape. `MetricsExporter` formats them.
 *
 * An update allocates nothing, so hot paths may use it. Gauges are read at scrape time. Names follow the
 * Kafka JMX exporter (`kafka_server_…`).
 */

export interface Counter {
  add(amount?: number): void
  readonly value: number
}

export interface Histogram {
  observe(value: number): void
}

export type Labels = Readonly<Record<string, string>>

export interface MetricDefinition {
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
}

export interface Sample {
  /** A histogram's `_bucket`, `_sum` or `_count`. */
  readonly suffix?: string
  readonly labels: Labels
  readonly value: number
}

export interface MetricFamily extends MetricDefinition {
  readonly samples: Sample[]
}

/** Adds the series that come and go with topics, partitions and groups. It must not block the event loop. */
export type Collector = (scrape: Scrape) => Promise<void>

export interface MetricsExporter {
  /** Starts to measure the process, and returns a function that formats the families with the process's metrics. */
  start(): Promise<(families: readonly MetricFamily[]) => Promise<Buffer>>
}

interface Series {
  samples(): Sample[]
}

interface RegisteredFamily extends MetricDefinition {
  readonly series: Map<string, Series>
}

/** Upper bounds of the histogram buckets. */
const LATENCY_BOUNDS_MS = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 5_000, 30_000,
] as const

class CounterSeries implements Counter, Series {
  readonly #labels: Labels
  value = 0
  constructor(labels: Labels) {
    this.#labels = labels
  }
  add(amount = 1): void {
    this.value += amount
  }
  samples(): Sample[] {
    return [{ labels: this.#labels, value: this.value }]
  }
}

class HistogramSeries implements Histogram, Series {
  readonly #labels: Labels
  readonly #counts = new Float64Array(LATENCY_BOUNDS_MS.length + 1)
  /** Milliseconds per reported unit. */
  readonly #unitMs: number
  #sum = 0
  constructor(labels: Labels, unitMs: number) {
    this.#labels = labels
    this.#unitMs = unitMs
  }
  observe(value: number): void {
    let bucket = 0
    while (bucket < LATENCY_BOUNDS_MS.length && value > (LATENCY_BOUNDS_MS[bucket] ?? 0)) bucket++
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1
    this.#sum += value
  }
  samples(): Sample[] {
    const labels = this.#labels
    let total = 0
    const buckets = [...LATENCY_BOUNDS_MS.map((ms) => ms / this.#unitMs), '+Inf'].map((bound, index) => {
      total += this.#counts[index] ?? 0
      return { suffix: '_bucket', labels: { ...labels, le: String(bound) }, value: total }
    })
    return [
      ...buckets,
      { suffix: '_sum', labels, value: this.#sum / this.#unitMs },
      { suffix: '_count', labels, value: total },
    ]
  }
}

/** The samples of one scrape. */
export class Scrape {
  readonly #families: Map<string, MetricFamily>
  readonly #seriesMax: number
  readonly #addedCounts = new Map<string, number>()

  constructor(registered: readonly MetricFamily[], seriesMax: number) {
    this.#families = new Map(registered.map((family) => [family.name, family]))
    this.#seriesMax = seriesMax
  }

  /** Counts the series as dropped once collectors have added `seriesMax` to its metric. */
  add(metric: MetricDefinition, labels: Labels, value: number): void {
    const count = (this.#addedCounts.get(metric.name) ?? 0) + 1
    this.#addedCounts.set(metric.name, count)
    if (count > this.#seriesMax) return
    const family = this.#families.get(metric.name)
    if (family === undefined) this.#families.set(metric.name, { ...metric, samples: [{ labels, value }] })
    else family.samples.push({ labels, value })
  }

  get families(): MetricFamily[] {
    let value = 0
    for (const count of this.#addedCounts.values()) value += Math.max(0, count - this.#seriesMax)
    const dropped: MetricFamily = {
      name: 'sluice_metrics_dropped_series',
      help: 'Series that this scrape omits because of observability.series.max.',
      type: 'gauge',
      samples: [{ labels: {}, value }],
    }
    return [...this.#families.values(), dropped]
  }
}

export class MetricsRegistry {
  readonly #families = new Map<string, RegisteredFamily>()
  readonly #collectors: Collector[] = []

  /** Returns the same counter for the same name and labels. */
  counter(name: string, help: string, labels: Labels = {}): Counter {
    return this.#series({ name, help, type: 'counter' }, labels, () => new CounterSeries(labels))
  }

  /** Observes milliseconds. It reports seconds if its name ends in `_seconds`, as Prometheus prefers. */
  histogram(name: string, help: string, labels: Labels = {}): Histogram {
    const unitMs = name.endsWith('_seconds') ? 1_000 : 1
    return this.#series({ name, help, type: 'histogram' }, labels, () => new HistogramSeries(labels, unitMs))
  }

  /** `read` is called at scrape time. */
  gauge(name: string, help: string, read: () => number, labels: Labels = {}): void {
    const series: Series = { samples: () => [{ labels, value: read() }] }
    this.#family({ name, help, type: 'gauge' }).series.set(JSON.stringify(labels), series)
  }

  remove(name: string, labels: Labels): void {
    this.#families.get(name)?.series.delete(JSON.stringify(labels))
  }

  addCollector(collector: Collector): void {
    this.#collectors.push(collector)
  }

  /** The current values, without those of the collectors. */
  snapshot(): MetricFamily[] {
    return Array.from(this.#families.values(), ({ series, ...metric }) => ({
      ...metric,
      samples: [...series.values()].flatMap((one) => one.samples()),
    }))
  }

  async scrape(seriesMax: number): Promise<MetricFamily[]> {
    const scrape = new Scrape(this.snapshot(), seriesMax)
    for (const collect of this.#collectors) await collect(scrape)
    return scrape.families
  }

  #family(metric: MetricDefinition): RegisteredFamily {
    let family = this.#families.get(metric.name)
    if (family === undefined) {
      family = { ...metric, series: new Map() }
      this.#families.set(metric.name, family)
    }
    if (family.type !== metric.type)
      throw new Error(`metric ${metric.name} is a ${family.type}, not a ${metric.type}`)
    return family
  }

  #series<S extends Series>(metric: MetricDefinition, labels: Labels, make: () => S): S {
    const family = this.#family(metric)
    const key = JSON.stringify(labels)
    const known = family.series.get(key)
    if (known !== undefined) return known as S
    const made = make()
    family.series.set(key, made)
    return made
  }
}
