/** Cuts a generated query into a chain of two to four statements with the same result. */
import { isTable } from './inputs.ts'

const SOURCE = /(?<=FROM |JOIN )(orders|payments|customers|accounts|regions)\b/g

export const creationOf = (name: string, body: string, properties = '') =>
  `CREATE ${body.replace(' ', ` ${name} ${properties} `)};`

/** The last statement writes `output`. The others write `OUTPUT_1` and so on. */
export function chainOf(random, output: string, { sluice, where, cut }, isPartitioned: boolean): string[] {
  const statements = []
  const add = (body: string): string => {
    const name = `${output}_${statements.length + 1}`
    statements.push(creationOf(name, body, `WITH (PARTITIONS=${isPartitioned ? random.pick([1, 2, 3]) : 1})`))
    return name
  }
  let [first, last] = cut ?? [sluice]
  const linkCount = 1 + random.below(3) - Number(last !== undefined)

  const names = new Map(first.match(SOURCE).map((source) => [source, source]))
  const link = (source: string, rest = '') =>
    names.set(
      source,
      add(`${isTable(source) ? 'TABLE' : 'STREAM'} AS SELECT * FROM ${names.get(source)} ${rest}`),
    )
  if (where !== undefined && random.chance(0.7)) {
    link('orders', `WHERE ${where}`)
    first = first.replace(`WHERE ${where}`, '')
  }
  // With a new key, an order would also join an account that is created after it, as it would behind the same subqueries.
  const rekeying = (key: string) => (first.includes('JOIN accounts') ? '' : `PARTITION BY ${key}`)
  while (statements.length < linkCount) {
    const source = random.pick([...names.keys()])
    // The query finds its stream under the old key again.
    const hasRoom = statements.length + 2 <= linkCount
    if (isTable(source) || !hasRoom) link(source)
    else for (const key of [random.pick(['shop', 'buyer']), 'k']) link(source, rekeying(key))
  }

  first = first.replace(SOURCE, (source) => names.get(source))
  last = last?.replace(/\bjoined\b/, add(first))
  return [...statements, creationOf(output, last ?? first)]
}
