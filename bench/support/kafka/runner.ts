/** Runs scenarios on several products, which take turns in short bursts. */
import { within } from '../../../test/support/wait.ts'
import { smallBatches, throughput } from './bulk.ts'
import { capacity, commits } from './capacity.ts'
import { awaitQuiet, type Cluster, KAFKA, type Product, startCluster } from './cluster.ts'
import { tableHead, tableRows } from './report.ts'
import { FLOOR, type Series } from './results.ts'
import type { Load, Scenario, Variant } from './scenario.ts'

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
const ROUNDS_MIN = 2
/** What a scenario may take beyond its warm-up and rounds, before it counts as stuck. */
const OVERRUN_MS_MAX = 120_000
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

/** `contenders` holds the loads that are open, so that the caller can close them after a failure. */
async function measure(
  scenario: Scenario,
  clusters: readonly Cluster[],
  plan: Plan,
  contenders: Contender[],
) {
  async function enter(product: string, variant: Variant, load: Load, warmUpMs = 0): Promise<void> {
    contenders.push({ product, variant, load })
    await repeat([load], warmUpMs * plan.timeFactor)
  }
  // Kafka comes first, so that its compiler can finish while the others warm up.
  for (const cluster of clusters.toReversed()) {
    const { product } = cluster
    for (const variant of variantsOf(scenario, product, plan))
      await enter(
        product.name,
        variant,
        await scenario.open(cluster, variant),
        scenario.warmUpMs?.[kindOf(product)],
      )
  }
  const [firstVariant] = variantsOf(scenario, plan.products[0], plan)
  if (scenario.openFloor) await enter(FLOOR, firstVariant, await scenario.openFloor(), FLOOR_WARM_UP_MS)

  const bursts = contenders.map(() => [])
  const startMs = performance.now()
  const hasTimeFor = (round: number): boolean =>
    ((performance.now() - startMs) * (round + 0.5)) / round < scenario.measureMs * plan.timeFactor
  for (let round = 0; round < ROUNDS_MIN || hasTimeFor(round); round++) {
    // The order rotates and reverses, so that no contender always has the same place or predecessor.
    const order = contenders.map((_, rank) => (rank + (round >> 1)) % contenders.length)
    for (const index of round % 2 === 0 ? order : order.toReversed()) {
      await awaitQuiet(clusters)
      bursts[index].push(await contenders[index].load.burst())
    }
  }

  const names = [...plan.products.map(({ name }) => name), FLOOR]
  const all: Series[] = scenario.rows.flatMap((row, rowIndex) =>
    contenders
      .map(({ product, variant }, index) => ({
        ...row,
        product,
        variant,
        samples: bursts[index].flatMap((burst) => burst[rowIndex] ?? []),
      }))
      .filter(({ samples }) => samples.length > 0)
      .sort((a, b) => names.indexOf(a.product) - names.indexOf(b.product)),
  )
  await Promise.all(contenders.splice(0).map(({ load }) => load.close?.()))
  return all
}

/** A scenario without warm clusters gets only the product. */
const placeholder = (product: Product) => ({ product, nodes: [], cpuSeconds: () => 0, close: async () => {} })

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
  const failed: string[] = []
  const clusters: Cluster[] = []
  const closeClusters = () => Promise.all(clusters.splice(0).map((cluster) => cluster.close()))

  async function startClusters(group: readonly Scenario[]): Promise<void> {
    const [{ nodes, disk }] = group
    for (const product of plan.products.filter((one) =>
      group.some((scenario) => variantsOf(scenario, one, plan).length > 0),
    )) {
      const cluster =
        nodes === 0 ? placeholder(product) : await startCluster(product, nodes, nodes === 1, disk)
      clusters.push(cluster)
      if (nodes > 0) await warmUp(cluster, plan)
    }
  }

  console.log(tableHead(names))
  for (const group of Map.groupBy(scenarios, ({ nodes, disk = 'local' }) => `${nodes} ${disk}`).values()) {
    for (const scenario of group) {
      const { rows, measureMs, warmUpMs } = scenario
      const contenders: Contender[] = []
      try {
        if (clusters.length === 0) {
          const limitMs = 2 * WARM_UP[3].kafka * plan.timeFactor + OVERRUN_MS_MAX
          await logDuration('Start and warm-up', within(startClusters(group), limitMs))
        }
        const limitMs = (measureMs + 3 * (warmUpMs?.kafka ?? 0)) * plan.timeFactor + OVERRUN_MS_MAX
        const all = await logDuration(
          rows[0].name,
          within(measure(scenario, clusters, plan, contenders), limitMs),
        )
        onMeasured(all)
        for (const line of tableRows(names, all)) console.log(line)
      } catch (error) {
        console.error(`FAILED: ${rows[0].name}:`, error)
        failed.push(rows[0].name)
        const closing = contenders
          .splice(0)
          .map(({ load }) => within(Promise.resolve(load.close?.()), CLOSE_MS_MAX))
        await Promise.allSettled(closing)
        await closeClusters()
      }
    }
    await closeClusters()
  }
  return failed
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
