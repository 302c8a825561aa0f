/** Runs scenarios on several products, which take turns in short bursts. */
import { within } from '../../../test/support/wait.ts'
import { smallBatches, throughput } from './bulk.ts'
import { capacity, commits } from './capacity.ts'
import { awaitQuiet, type Cluster, KAFKA, type Product, startCluster } from './cluster.ts'
import { tableHead, tableRows } from './report.ts'
import { FLOOR, type Series } from './results.ts'
import type { Load, Scenario, Variant } from './scenario.ts'
import { estimateRatio, type Sample } from './statistics.ts'

export interface Plan {
  /** This build comes first. */
  readonly products: readonly Product[]
  /** Multiplies the duration of each warm-up and measurement. */
  readonly timeFactor: number
  /** Limits the variants of the scenarios that have one of these. */
  readonly variants?: readonly string[] | undefined
}

interface Contender {
  readonly product: string
  readonly variant: Variant
  readonly load: Load
}

const FLOOR_WARM_UP_MS = 2_000
/** If the first half of the rounds costs this much more CPU time than the second, the warm-up was too short. */
const DRIFT_MAX = 1.15
/** What a scenario may take beyond its warm-up and rounds, before it counts as stuck. */
const OVERRUN_MS_MAX = 180_000
const CLOSE_MS_MAX = 15_000
/** A new cluster runs these loads in turn. A JVM compiles for much longer than V8, and three of them share the cores. */
const WARM_UP = {
  1: { sluice: 5_000, kafka: 40_000, loads: [smallBatches('local', 'no sync'), throughput('Warm-up', {})] },
  3: {
    sluice: 15_000,
    kafka: 100_000,
    loads: [capacity('local'), commits, throughput('Warm-up', { nodes: 3 })],
  },
}

const kindOf = (product: Product) => (product === KAFKA ? 'kafka' : 'sluice')

function variantsOf(scenario: Scenario, product: Product, { variants: wanted }: Plan): readonly Variant[] {
  const { variants = ['default'], kafkaVariants = variants.slice(0, 1) } = scenario
  const all = product === KAFKA ? kafkaVariants : variants
  const chosen = all.filter((variant) => wanted?.includes(variant))
  return chosen.length > 0 ? chosen : all
}

const blame = (who: string) => (cause: unknown) => Promise.reject(new Error(`${who} failed`, { cause }))

async function repeat(loads: readonly Load[], forMs: number): Promise<void> {
  const untilMs = performance.now() + forMs
  while (performance.now() < untilMs) for (const load of loads) await load.burst()
}

async function warmUp(cluster: Cluster, { timeFactor }: Plan): Promise<void> {
  const warmUp = WARM_UP[cluster.nodes.length]
  const loads: Load[] = []
  for (const scenario of warmUp.loads) loads.push(await scenario.open(cluster, 'direct'))
  await repeat(loads, warmUp[kindOf(cluster.product)] * timeFactor)
  for (const load of loads) await load.close?.()
}

/** A scenario without warm clusters gets only the product. */
const placeholder = (product: Product) => ({ product, nodes: [], cpuSeconds: () => 0, close: async () => {} })

/** The warm clusters of scenarios with the same nodes and disk, and the loads that are open on them. */
class Testbed {
  readonly #plan: Plan
  readonly #clusters: Cluster[] = []
  readonly #contenders: Contender[] = []
  #isClosed = false

  constructor(plan: Plan) {
    this.#plan = plan
  }

  async start(group: readonly Scenario[]): Promise<void> {
    const [{ nodes, disk }] = group
    for (const product of this.#plan.products) {
      if (group.every((scenario) => variantsOf(scenario, product, this.#plan).length === 0)) continue
      const cluster =
        nodes === 0 ? placeholder(product) : await startCluster(product, nodes, nodes === 1, disk)
      // The caller has stopped waiting.
      if (this.#isClosed) return await cluster.close()
      this.#clusters.push(cluster)
      if (nodes > 0) await warmUp(cluster, this.#plan).catch(blame(`The warm-up of ${product.name}`))
    }
  }

  /** The time to open the loads comes out of the rounds, so that a scenario's duration is known in advance. */
  async measure(scenario: Scenario): Promise<Series[]> {
    const { timeFactor, products } = this.#plan
    let untilMs = performance.now() + scenario.measureMs * timeFactor
    const enter = async (product: string, variant: Variant, opening: Promise<Load>, warmUpMs = 0) => {
      const load = await opening
      this.#contenders.push({ product, variant, load })
      untilMs += warmUpMs * timeFactor
      await repeat([load], warmUpMs * timeFactor).catch(blame(`${product}, ${variant}`))
    }

    // Kafka comes first, so that its compiler can finish while the others warm up.
    for (const cluster of this.#clusters.toReversed()) {
      const { product } = cluster
      const warmUpMs = scenario.warmUpMs?.[kindOf(product)]
      for (const variant of variantsOf(scenario, product, this.#plan))
        await enter(product.name, variant, scenario.open(cluster, variant), warmUpMs)
    }
    const [firstVariant] = variantsOf(scenario, products[0], this.#plan)
    if (scenario.openFloor) await enter(FLOOR, firstVariant, scenario.openFloor(), FLOOR_WARM_UP_MS)

    const bursts = await this.#takeTurns(untilMs)
    const contenders = this.#contenders.splice(0)
    await Promise.all(contenders.map(({ product, load }) => load.close?.().catch(blame(product))))

    const names = [...products.map(({ name }) => name), FLOOR]
    return scenario.rows.flatMap((row, rowIndex) =>
      contenders
        .map(({ product, variant }, index) => {
          const samples = bursts[index].flatMap((burst) => burst[rowIndex] ?? [])
          return { ...row, product, variant, samples }
        })
        .filter(({ samples }) => samples.length > 0)
        .sort((a, b) => names.indexOf(a.product) - names.indexOf(b.product)),
    )
  }

  /** Resolves with each contender's bursts. */
  async #takeTurns(untilMs: number): Promise<Sample[][][]> {
    const contenders = [...this.#contenders]
    const bursts = contenders.map((): Sample[][] => [])
    const startMs = performance.now()
    const hasTimeForHalfARound = (rounds: number): boolean =>
      performance.now() + (performance.now() - startMs) / rounds / 2 < untilMs

    for (let round = 0; round === 0 || hasTimeForHalfARound(round); round++) {
      // The order rotates and reverses, so that no contender always has the same place or predecessor.
      const order = contenders.map((_, rank) => (rank + (round >> 1)) % contenders.length)
      for (const index of round % 2 === 0 ? order : order.toReversed()) {
        const { product, variant, load } = contenders[index]
        await awaitQuiet(this.#clusters)
        bursts[index].push(await load.burst().catch(blame(`${product}, ${variant}`)))
      }
    }
    return bursts
  }

  /** Loads are still open only after a failure, which the caller has reported. */
  async close(): Promise<void> {
    this.#isClosed = true
    const closing = this.#contenders.splice(0).map(async ({ load }) => await load.close?.())
    await Promise.allSettled(closing.map((one) => within(one, CLOSE_MS_MAX)))
    await Promise.all(this.#clusters.map((cluster) => cluster.close()))
  }
}

/**
 * Prints the rows of each scenario, and passes them to `onMeasured`. A scenario that fails is reported, and the next gets new
 * clusters. Resolves with the first row of each that has failed.
 */
export async function runScenarios(
  scenarios: readonly Scenario[],
  plan: Plan,
  onMeasured: (all: readonly Series[]) => void,
): Promise<string[]> {
  // Exiting runs the handlers that stop the brokers.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  // After one request of a load has failed, its others fail too, and nothing awaits them.
  process.on('unhandledRejection', (error) => console.error(String(error)))
  const names = plan.products.map(({ name }) => name)
  const limited = <Result>(what: string, plannedMs: number, work: Promise<Result>) =>
    logDuration(what, within(work, plannedMs * plan.timeFactor + OVERRUN_MS_MAX))
  const failed: string[] = []

  console.log(tableHead(names))
  for (const group of Map.groupBy(scenarios, ({ nodes, disk = 'local' }) => `${nodes} ${disk}`).values()) {
    let testbed: Testbed | null = null
    for (const scenario of group) {
      const { rows, measureMs, warmUpMs } = scenario
      try {
        if (testbed === null) {
          testbed = new Testbed(plan)
          await limited('Start and warm-up', 2 * WARM_UP[3].kafka, testbed.start(group))
        }
        const all = await limited(
          rows[0].name,
          measureMs + 3 * (warmUpMs?.kafka ?? 0),
          testbed.measure(scenario),
        )
        onMeasured(all)
        for (const line of tableRows(names, all)) console.log(line)
        reportRounds(all)
      } catch (error) {
        console.error(`FAILED: ${rows[0].name}:`, error)
        failed.push(rows[0].name)
        await testbed?.close()
        testbed = null
      }
    }
    await testbed?.close()
  }
  return failed
}

function reportRounds(all: readonly Series[]): void {
  console.error(`Rounds: ${all[0].samples.length}`)
  for (const { name, unit, product, variant, samples } of all) {
    const half = samples.length >> 1
    if (!unit.startsWith('CPU') || half === 0) continue
    const { value, low } = estimateRatio(samples.slice(0, half), samples.slice(-half))
    if (value > DRIFT_MAX && low > 1)
      console.error(
        `NOT WARM? ${name}, ${product}, ${variant}: the first rounds cost ${value.toFixed(2)} times as much as the last`,
      )
  }
}

async function logDuration<Result>(what: string, work: Promise<Result>): Promise<Result> {
  const startMs = performance.now()
  const result = await work
  console.error(`${what}: ${Math.round((performance.now() - startMs) / 1_000)} s`)
  return result
}

/** The scenarios that have a row whose name contains one of the words, or all of them without words. */
export function select(scenarios: readonly Scenario[], words: readonly string[]): readonly Scenario[] {
  const has = ({ rows }: Scenario, word: string) => rows.some(({ name }) => name.includes(word))
  const unknown = words.find((word) => !scenarios.some((scenario) => has(scenario, word)))
  if (unknown !== undefined) throw new Error(`No row contains "${unknown}"`)
  return words.length === 0 ? scenarios : scenarios.filter((one) => words.some((word) => has(one, word)))
}

export function parseTimeFactor(text: string): number {
  if (!(Number(text) > 0)) throw new Error('--time takes a positive factor, such as 0.5')
  return Number(text)
}
