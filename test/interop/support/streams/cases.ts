/** Generates a topology and its input from a seed, as lines that both engines read. */
import { SeededRandom } from '../../../../src/runtime/seeded-random.ts'

const INPUT_COUNT = 40
const AGGREGATES = ['count', 'reduce', 'aggregate']
const WINDOWED = ['tumbling', 'hopping', 'sliding', 'session'].flatMap((kind) =>
  [...AGGREGATES, 'cogroup'].map((how) => `${kind}-${how}`),
)
const STORES = ['none', 'none', 'named', 'versioned']
const JOINS = ['inner', 'left', 'outer']

/** The operator, what it returns, its second parent, its variants and its kinds of store. */
export const OPERATORS = [
  ['stream.filter', 'stream', null, ['is', 'not']],
  ['stream.mapValues', 'stream'],
  ['stream.flatMapValues', 'stream'],
  ['stream.selectKey', 'stream'],
  ['stream.map', 'stream'],
  ['stream.flatMap', 'stream'],
  ['stream.split', 'stream', null, ['0', '1', '2']],
  ['stream.merge', 'stream', 'stream'],
  ['stream.repartition', 'stream'],
  ['stream.process', 'stream'],
  ['stream.toTable', 'table', null, undefined, STORES],
  ['stream.aggregate', 'table', 'stream', [...AGGREGATES, 'cogroup'], STORES],
  ...Array(4).fill(['stream.window', 'stream', 'stream', WINDOWED, ['updates', 'final']]),
  ...Array(2).fill(['stream.joinStream', 'stream', 'stream', JOINS]),
  ['stream.joinTable', 'stream', 'table', JOINS.slice(0, 2)],
  ['stream.joinGlobal', 'stream', 'global', JOINS.slice(0, 2)],
  ['table.toStream', 'stream'],
  ['table.filter', 'table', null, undefined, STORES],
  ['table.mapValues', 'table', null, undefined, STORES],
  ['table.suppress', 'stream', null, ['bounded', 'unbounded']],
  ['table.aggregate', 'table', null, AGGREGATES, STORES],
  ['table.join', 'table', 'table', JOINS, STORES],
  ['table.joinOnForeignKey', 'table', 'table', JOINS.slice(0, 2), STORES],
]

/** A step is: operator, two parents, variant, store, and three numbers. An input is: "input", source, key, value, timestamp. */
export function caseOf(seed: number): { steps: string[]; inputs: string[]; joinsOneSource: boolean } {
  const random = new SeededRandom(seed)
  const nodes = ['stream', 'stream', 'table', 'table', 'global'].map((type) => ({
    type,
    words: [type, '-', '-', '-', type === 'table' ? random.pick(STORES) : '-', 0, 0, 0],
    sources: [],
  }))
  for (const [index, node] of nodes.entries()) node.sources.push(index)
  const choose = (type: string, unlike = -1) => {
    const candidates = [...nodes.keys()].filter((index) => nodes[index].type === type && index !== unlike)
    // Mostly the latest, so that operators form chains.
    return random.chance(0.6) ? candidates.at(-1) : random.pick(candidates)
  }
  const used = new Set<number>()
  let joinsOneSource = false
  for (let count = 1 + random.below(5); count > 0; count--) {
    const [operator, type, secondType, variants = ['-'], stores = ['-']] = random.pick(OPERATORS)
    const first = choose(operator.split('.')[0])
    const second = secondType ? choose(secondType, first) : '-'
    const size = 1 + random.below(12)
    const numbers = [
      operator === 'stream.aggregate' ? random.below(2) : size,
      1 + random.below(size),
      random.pick([0, 0, 3, 20]),
    ]
    joinsOneSource ||=
      operator.includes('join') &&
      nodes[first].sources.some((source) => nodes[second].sources.includes(source))
    const sources = [...nodes[first].sources, ...(nodes[second]?.sources ?? [])]
    nodes.push({
      type,
      words: [operator, first, second, random.pick(variants), random.pick(stores), ...numbers],
      sources,
    })
    for (const source of sources) used.add(source)
  }
  let timeMs = 0
  const inputs = Array.from({ length: INPUT_COUNT }, () => {
    timeMs += random.pick([0, 1, 1, 2, 3, 5, 14])
    const timestampMs = Math.max(0, timeMs - random.pick([0, 0, 0, 0, 1, 4, 9, 35]))
    const [key, value] = [
      random.chance(0.08) ? null : `k${random.below(3)}`,
      random.chance(0.15) ? null : random.below(20),
    ]
    return `input ${random.pick([...used])} ${key} ${value} ${timestampMs}`
  })
  return { steps: nodes.map(({ words }) => words.join(' ')), inputs, joinsOneSource }
}
