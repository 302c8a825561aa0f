/**
 * The combined workload for three brokers under faults: Sluice's client (`ClusterLedger`), kafkajs
 * (`StockLoad`) and a leader check (`LeaderWatch`).
 */
import type { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { ClusterLedger, LEDGER_PARTITIONS, LEDGER_TOPIC } from './cluster-ledger.ts'
import { LeaderWatch } from './leader-watch.ts'
import { STOCK_PARTITIONS, STOCK_TOPIC, StockLoad } from './stock-load.ts'

const REPLICAS = 3

/** The topics, with partition counts, whose replicas must be byte-identical after the workload ends. */
export const LOADED_TOPICS: ReadonlyMap<string, number> = new Map([
  [LEDGER_TOPIC, LEDGER_PARTITIONS],
  [STOCK_TOPIC, STOCK_PARTITIONS],
])

export class ClusterLoad {
  readonly #ledger: ClusterLedger
  readonly #stock: StockLoad
  readonly #watch: LeaderWatch

  private constructor(ledger: ClusterLedger, stock: StockLoad, watch: LeaderWatch) {
    this.#ledger = ledger
    this.#stock = stock
    this.#watch = watch
  }

  static async open(cluster: BrokerCluster, requestTimeoutMs: number): Promise<ClusterLoad> {
    const ledger = await ClusterLedger.open(cluster.bootstrap, REPLICAS, requestTimeoutMs)
    const stock = await StockLoad.open(cluster.bootstrap, requestTimeoutMs)
    const watch = new LeaderWatch(cluster, [...LOADED_TOPICS.keys(), '__consumer_offsets'])
    return new ClusterLoad(ledger, stock, watch)
  }

  /** One line of counts per workload. */
  get summary(): readonly string[] {
    return [
      `our client: ${this.#ledger.summary()}`,
      ...this.#stock.summary().split('; '),
      `${this.#watch.leaderships} leader epochs seen`,
    ]
  }

  /** The clients' latest log lines, for debugging a stall. */
  get logged(): readonly string[] {
    return this.#stock.logged
  }

  /** Pauses the workload until `resume`, and compares after `settled` resolves. */
  async compare(
    violations: string[],
    settled: () => Promise<unknown> = () => Promise.resolve(),
  ): Promise<void> {
    await this.#stock.stop()
    await this.#ledger.compare(violations, settled)
    await this.#stock.compare(violations)
    violations.push(...this.#watch.takeViolations())
  }

  resume(): void {
    this.#ledger.resume()
    this.#stock.resume()
  }

  /** Ends the workload and compares again, including everything read earlier. */
  async close(violations: string[]): Promise<void> {
    await this.#stock.stop()
    await this.#ledger.close(violations)
    await this.#stock.close(violations)
    await this.#watch.close()
    violations.push(...this.#watch.takeViolations())
  }
}
