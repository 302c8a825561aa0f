/** The parts of the manual that a run writes. Each stands between `<!-- generated: NAME -->` and `<!-- end -->`. */
import { FLOOR, formatNumber, formatRange, isRate, type Run, type Series } from './results.ts'
import type { Variant } from './scenario.ts'
import { estimate, estimateRatio } from './statistics.ts'

/** The rows' labels in a table, by their names in the run. */
type Labels = Readonly<Record<string, string>>
/** Returns a row's series on a product, by default of the first variant. */
type Find = (product: string, variant?: Variant) => Series | undefined
type Columns = Readonly<Record<string, (find: Find) => string>>

const KAFKAJS = 'kafkajs, single records, local disk'
const KAFKAJS_CLOUD = 'kafkajs, single records, cloud disk'
const TWO_SERVICES = 'kafkajs, two services'
const KEYED_SENDS = 'kafkajs, keyed sends'
const REPLACEMENT = 'replacement, single records, local disk'
const CAPACITY = 'Capacity for single sends, local disk'
const CAPACITY_CLOUD = 'Capacity for single sends, cloud disk'
const REBALANCE = 'kafkajs rebalance'
const COMMITS = 'Offset commits'
const BULK_WRITES = 'kafkajs, bulk writes'
const BACKLOG = 'kafkajs, reading a backlog'
const FAST_CLIENT = 'Fast client, bulk writes'
const SMALL_BATCHES = 'Small batches, local disk'
const LARGE_BATCHES = 'Large batches, local disk'
const HISTORY = 'Fetch history, batches of 64 KiB'
const START = 'Start, until Metadata is served'
const IDLE_MEMORY = 'Idle memory'

const BULK = ['rate', 'broker CPU']
const LATENCIES = ['acknowledgement p50', 'acknowledgement p99', 'end-to-end p50', 'end-to-end p99']
const CLOSED_LOOP = ['rate', 'p50', 'p99', 'broker CPU']

const labelsOf = (load: string, label: string, measures: readonly string[]): Labels =>
  Object.fromEntries(measures.map((measure) => [`${load}, ${measure}`, `${label}, ${measure}`]))

function finderOf({ series }: Run, name: string): Find {
  const own = series.filter((one) => one.name === name)
  if (own.length === 0) throw new Error(`The results lack the row "${name}"`)
  return (product, variant) =>
    own.find((one) => one.product === product && one.variant === (variant ?? one.variant))
}

const figure = (series?: Series): string => (series ? formatNumber(estimate(series.samples).value) : '')

const withUnit = (series?: Series): string => (series ? `${figure(series)} ${series.unit}` : '')

/** With so few rounds, a bootstrap would report an interval that means nothing. */
const INTERVAL_ROUNDS_MIN = 4

function quotient(own?: Series, other?: Series): string {
  if (!own || !other) return ''
  const ratio = estimateRatio(own.samples, other.samples)
  return own.samples.length < INTERVAL_ROUNDS_MIN ? formatNumber(ratio.value) : formatRange(ratio)
}

function isAhead(own: Series, other: Series): boolean {
  const isHigher = estimate(own.samples).value > estimate(other.samples).value
  return isHigher === isRate(own)
}

/** Bold where Kafka is ahead. */
function besideKafka(find: Find): string {
  const own = find('Sluice')
  const kafka = find('Kafka')
  if (!kafka) return ''
  return isAhead(own, kafka) ? quotient(own, kafka) : quotient(own, kafka).replace(/^\S+/, '**$&**')
}

const UNIT: Columns = { Unit: (find) => find('Sluice').unit }

const BESIDE_KAFKA: Columns = {
  ...UNIT,
  Sluice: (find) => figure(find('Sluice')),
  Kafka: (find) => figure(find('Kafka')),
  'Kafka, syncing': (find) => figure(find('Kafka', 'syncing')),
  Floor: (find) => figure(find(FLOOR)),
  'Sluice ÷ Kafka': besideKafka,
  'Sluice ÷ floor': (find) => quotient(find('Sluice'), find(FLOOR)),
}

/** For figures so far apart that their ratio would print as 0.00. */
const WITHOUT_RATIO: Columns = { ...UNIT, Sluice: BESIDE_KAFKA.Sluice, Kafka: BESIDE_KAFKA.Kafka }

const PATHS: Columns = {
  ...UNIT,
  Direct: (find) => figure(find('Sluice', 'direct')),
  Gateway: (find) => figure(find('Sluice', 'gateway')),
  'Shared address': (find) => figure(find('Sluice', 'shared address')),
  'Gateway ÷ direct': (find) => quotient(find('Sluice', 'gateway'), find('Sluice', 'direct')),
  'Shared ÷ direct': (find) => quotient(find('Sluice', 'shared address'), find('Sluice', 'direct')),
}

const CLOUD: Columns = {
  ...UNIT,
  Sluice: (find) => figure(find('Sluice')),
  'With delayed commits': (find) => figure(find('Sluice', 'delayed commits')),
  Floor: (find) => figure(find(FLOOR)),
}

const HEADLINES: Columns = {
  Sluice: (find) => withUnit(find('Sluice')),
  'Kafka, default': (find) => withUnit(find('Kafka')),
  'Kafka, syncing': (find) => withUnit(find('Kafka', 'syncing')),
  Ahead: (find) => (isAhead(find('Sluice'), find('Kafka')) ? 'Sluice' : '**Kafka**'),
}

const MEASURED: Columns = { Measured: (find) => withUnit(find('Sluice')) }

/** Leaves out the columns that are empty in every row. */
function table(run: Run, columns: Columns, labels: Labels): string {
  const finders = Object.keys(labels).map((name) => finderOf(run, name))
  const filled = Object.entries(columns)
    .map(([title, cellOf]) => ({ title, cells: finders.map(cellOf) }))
    .filter(({ cells }) => cells.some((cell) => cell !== ''))

  const lineOf = (cells: string[]): string => `| ${cells.join(' | ')} |`.replaceAll('  ', ' ')
  const lines = [
    lineOf(['', ...filled.map(({ title }) => title)]),
    `|---|${filled.map(({ title }) => (title === 'Unit' ? '---|' : '--:|')).join('')}`,
    ...Object.values(labels).map((label, row) => lineOf([label, ...filled.map(({ cells }) => cells[row])])),
  ]
  return `\n\n${lines.join('\n')}\n\n`
}

function machine({ machine, syncMs, isTrial }: Run): string {
  const caveat = isTrial ? ' **These figures are from a shortened trial run.**' : ''
  return `\n\nThe machine: ${machine}. A small write and its sync take ${formatNumber(syncMs)} ms on its disk.${caveat}\n\n`
}

function memoryLabels({ series }: Run): Labels {
  const prefix = 'Peak memory of a'
  const names = series.map(({ name }) => name).filter((name) => name.startsWith(prefix))
  return Object.fromEntries(names.map((name) => [name, name.replace(prefix, 'A')]))
}

/** The sections of each page, by their names. */
export const SECTIONS: Readonly<Record<string, Readonly<Record<string, (run: Run) => string>>>> = {
  'README.md': {
    machine,
    headlines: (run) =>
      table(run, HEADLINES, {
        [START]: 'Start',
        [IDLE_MEMORY]: 'Idle memory',
        [`${KAFKAJS}, broker CPU`]: 'A single kafkajs send and its commit, on three nodes',
        [`${KAFKAJS}, acknowledgement p50`]: 'Time until that send is acknowledged, p50',
        [`${KAFKAJS}, end-to-end p50`]: 'Time until its consumer has it, p50',
        [`${KAFKAJS}, end-to-end p99`]: 'The same, p99',
        [`${KEYED_SENDS}, rate`]: 'kafkajs sends of 20 keyed records, on three nodes',
        [`${BULK_WRITES}, rate`]: 'kafkajs writes in bulk',
        [`${BACKLOG}, rate`]: 'kafkajs reads a backlog',
        [`${REBALANCE}, a member joins`]: 'A kafkajs group takes in a new member',
        [`${CAPACITY}, rate`]: 'Capacity of three nodes for single sends',
        [`${SMALL_BATCHES}, rate`]: 'Small batches to 100 partitions of one node',
        [`${LARGE_BATCHES}, rate`]: 'Large batches to one node',
        [`${HISTORY}, broker CPU`]: 'Fetching history; only Sluice verifies checksums',
      }),
  },
  'docs/reference/benchmarks.md': {
    machine,
    'single-records': (run) =>
      table(run, BESIDE_KAFKA, {
        ...labelsOf(KAFKAJS, 'kafkajs', ['broker CPU', ...LATENCIES]),
        ...labelsOf(REPLACEMENT, 'Replacement', [
          'broker CPU',
          'acknowledgement p50',
          'end-to-end p50',
          'end-to-end p99',
        ]),
      }),
    'two-services': (run) =>
      table(run, BESIDE_KAFKA, {
        ...labelsOf(`${TWO_SERVICES}, 24 partitions`, '24 partitions', ['broker CPU', ...LATENCIES]),
        ...labelsOf(`${TWO_SERVICES}, 240 partitions`, '240 partitions', ['broker CPU', ...LATENCIES]),
      }),
    'keyed-sends': (run) =>
      table(
        run,
        BESIDE_KAFKA,
        labelsOf(KEYED_SENDS, 'Sends of 20 records', [...BULK, 'acknowledgement p50', 'acknowledgement p99']),
      ),
    rebalance: (run) =>
      table(run, WITHOUT_RATIO, labelsOf(REBALANCE, 'Rebalance', ['a member joins', 'a member leaves'])),
    capacity: (run) =>
      table(run, BESIDE_KAFKA, {
        ...labelsOf(CAPACITY, 'Single sends', CLOSED_LOOP),
        ...labelsOf(COMMITS, 'Commits', ['rate']),
      }),
    bulk: (run) =>
      table(run, BESIDE_KAFKA, {
        ...labelsOf(BULK_WRITES, 'kafkajs writes', BULK),
        ...labelsOf(BACKLOG, 'kafkajs reads a backlog', BULK),
        ...labelsOf(FAST_CLIENT, 'A fast client writes', BULK),
      }),
    'one-node': (run) =>
      table(run, BESIDE_KAFKA, {
        ...labelsOf(SMALL_BATCHES, 'Small batches', BULK),
        ...labelsOf(LARGE_BATCHES, 'Large batches', BULK),
        ...labelsOf(HISTORY, 'Verified history', ['broker CPU']),
        [START]: START,
        [IDLE_MEMORY]: IDLE_MEMORY,
      }),
    forwarding: (run) =>
      table(run, PATHS, {
        ...labelsOf(KAFKAJS, 'Single kafkajs records', [
          'broker CPU',
          'acknowledgement p50',
          'end-to-end p50',
        ]),
        ...labelsOf(BULK_WRITES, 'kafkajs writes in bulk', BULK),
        ...labelsOf(BACKLOG, 'kafkajs reads a backlog', BULK),
        ...labelsOf(FAST_CLIENT, 'A fast client writes', BULK),
        ...labelsOf(COMMITS, 'Commits', BULK),
      }),
    'cloud-disk': (run) =>
      table(run, CLOUD, {
        ...labelsOf(KAFKAJS_CLOUD, 'Single kafkajs records', [
          'broker CPU',
          'acknowledgement p50',
          'end-to-end p50',
          'end-to-end p99',
        ]),
        ...labelsOf(CAPACITY_CLOUD, 'Capacity for single sends', ['rate', 'p50', 'p99']),
        ...labelsOf('Large batches, cloud disk', 'Large batches to one node', ['rate']),
      }),
  },
  'docs/operate/sizing.md': {
    cores: (run) =>
      table(run, MEASURED, {
        [`${FAST_CLIENT}, broker CPU`]: 'Writing large batches, with three replicas',
        [`${BULK_WRITES}, broker CPU`]: "Writing kafkajs's sends of 500 records, with three replicas",
        [`${BACKLOG}, broker CPU`]: 'Reading a backlog with kafkajs',
        [`${KAFKAJS}, broker CPU`]: 'A single kafkajs record with its fetch and commit, at a low rate',
        [`${CAPACITY}, broker CPU`]: 'A single send, at saturation',
      }),
    capacity: (run) =>
      table(run, MEASURED, {
        ...labelsOf(CAPACITY, 'Local disk', ['rate', 'p50', 'p99']),
        ...labelsOf(CAPACITY_CLOUD, 'Cloud disk', ['rate', 'p50', 'p99']),
      }),
    memory: (run) => table(run, MEASURED, { [IDLE_MEMORY]: 'An idle node', ...memoryLabels(run) }),
  },
}

/** Returns the page's text with the run's figures. */
export function fillPage(page: string, text: string, run: Run): string {
  let filled = text
  for (const [name, render] of Object.entries(SECTIONS[page])) {
    const section = new RegExp(`(?<=<!-- generated: ${name} -->).*?(?=<!-- end -->)`, 's')
    if (!section.test(filled))
      throw new Error(`${page} lacks the marker <!-- generated: ${name} -->, or its end`)
    filled = filled.replace(section, () => render(run))
  }
  return filled
}
