/** The worker's metrics. A task's series disappear when it stops or moves to another worker. */
import { Counter, Gauge, type Registry } from '@prometheus-io/client'
import type { Properties } from '../api/index.ts'
import type { Figures } from '../storage/status-state.ts'

const COUNTERS = {
  records_read_total: 'Records that a source has polled or a sink has consumed.',
  records_written_total: 'Records that Kafka has acknowledged or a sink has accepted.',
  records_skipped_total: 'Records that failed and were tolerated.',
  dead_letters_total: 'Records written to the dead letter topic.',
  input_resets_total: "Times that a sink's position was lost, because records or their topic were deleted.",
  commit_failures_total: 'Offset commits that failed.',
  task_restarts_total: 'Automatic restarts.',
} as const

export interface TaskMetrics {
  /** What the task's status shows, for those who do not scrape the workers. */
  readonly figures: Figures
  count(name: keyof typeof COUNTERS, amount?: number): void
  setGauge(name: string, help: string, value: number, labels?: Properties): void
  remove(): void
}

export class ConnectMetrics {
  readonly registry: Registry
  readonly #counters: ReadonlyMap<string, Counter<string>>
  readonly #readers = new Map<string, (() => [Properties, number][])[]>()
  readonly #gauges = new Map<string, Gauge<string>>()

  constructor(registry: Registry) {
    this.registry = registry
    this.#counters = new Map(
      Object.entries(COUNTERS).map(([name, help]) => [
        name,
        new Counter({
          name: `sluice_connect_${name}`,
          help,
          labelNames: ['connector', 'task'],
          registers: [registry],
        }),
      ]),
    )
  }

  /** `read` is called on each scrape. The values of several workers in one process are added. */
  observe(name: string, help: string, labelNames: string[], read: () => [Properties, number][]): void {
    const readers = this.#readers.get(name) ?? []
    this.#readers.set(name, readers)
    if (readers.push(read) > 1) return
    new Gauge({
      name: `sluice_connect_${name}`,
      help,
      labelNames,
      registers: [this.registry],
      collect() {
        this.reset()
        for (const [labels, value] of readers.flatMap((one) => one())) this.inc(labels, value)
      },
    })
  }

  forTask(connector: string, task: number): TaskMetrics {
    const own = { connector, task: String(task) }
    const removers = new Map<string, () => void>()
    const figures: Figures = {}
    return {
      figures,
      count: (name, amount = 1) => this.#counters.get(name)?.inc(own, amount),
      setGauge: (name, help, value, extra = {}) => {
        if (name === 'cdc_retained_wal_bytes') figures.retained_wal_bytes = value
        const labels = { ...extra, ...own }
        const gauge =
          this.#gauges.get(name) ??
          new Gauge({
            name: `sluice_connect_${name}`,
            help,
            labelNames: Object.keys(labels),
            registers: [this.registry],
          })
        this.#gauges.set(name, gauge)
        gauge.set(labels, value)
        removers.set(name + JSON.stringify(extra), () => gauge.remove(labels))
      },
      remove: () => {
        for (const counter of this.#counters.values()) counter.remove(own)
        for (const remove of removers.values()) remove()
      },
    }
  }
}
