/** A seed's records, in the order of their event times, and the same as tables of DuckDB. */

export const MINUTE_MS = 60_000
/** Some hours before the simulated clock. */
const START_MS = Date.UTC(2024, 11, 31, 12)
/** The records from here on only close the windows before them. */
export const END_MS = START_MS + 240 * MINUTE_MS
/** Twenty minutes after the simulated clock's start. */
const FAST_MS = Date.UTC(2025, 0, 1, 0, 20)
/** No record is more than this behind an earlier one, unless the seed has late records. */
export const DISORDER_MS = MINUTE_MS

const PHASES = 6
const IDS = 10
const SHOPS = 4
/** The id and the buyer of the orders that are ahead of the clock. */
export const FAST_ID = IDS + 1

/** Every key is spelled `{"id":7}`, and so differs from Sluice's `{"ID":7}`. */
export const COLUMNS = {
  orders: ['n', 'buyer', 'shop', 'amount'],
  payments: ['n', 'buyer', 'shop', 'amount'],
  customers: ['n', 'region'],
  accounts: ['n', 'region'],
  regions: ['n', 'region'],
}
export const isTable = (topic: string) => COLUMNS[topic].length === 2

/**
 * Returns batches, each of either tables or streams. `lagMs` lists how far some orders are behind the one before in their partition. With
 * `hasFastClock`, a few orders are ahead of the simulated clock.
 */
export function generateInput(random, lagsMs: readonly number[], hasFastClock: boolean) {
  let seconds = 0
  let n = 0
  // The milliseconds differ, so that no two records are exactly a window apart.
  const record = (topic: string, id: number, value) => {
    seconds += 1 + random.below(40)
    return { topic, id, timestampMs: START_MS + 1_000 * seconds + ++n, value: value && { n, ...value } }
  }
  const row = (topic: string, id: number) => record(topic, id, { region: random.below(5) })
  const event = (topic: string, id = random.below(IDS + 2)) =>
    record(topic, id, { buyer: random.below(IDS + 2), shop: random.below(SHOPS), amount: random.below(100) })

  const ids = [...Array(IDS).keys()]
  const batches = [[...ids.map((id) => row('customers', id)), ...[0, 1, 2].map((id) => row('regions', id))]]
  const deleted = new Set()
  for (let phase = 0; phase < PHASES; phase++) {
    const updates = Array.from({ length: 8 }, () => {
      const topic = random.pick(['customers', 'accounts', 'accounts', 'regions'])
      const id = random.below(topic === 'regions' ? 4 : IDS)
      // An order may join a customer who is created after it, so none is created again.
      if (topic === 'customers' && (deleted.has(id) || random.chance(0.15))) deleted.add(id)
      const deletes = topic === 'customers' ? deleted.has(id) : random.chance(0.15)
      return deletes ? record(topic, id, null) : row(topic, id)
    })
    const events = Array.from({ length: 30 }, () => event(random.pick(['orders', 'orders', 'payments'])))
    const withStragglers = events.flatMap((one) => {
      if (one.topic !== 'orders' || lagsMs.length === 0 || !random.chance(0.05)) return one
      const straggler = event('orders', one.id)
      return [one, { ...straggler, timestampMs: one.timestampMs - random.pick(lagsMs) + n - one.value.n }]
    })
    batches.push(updates, withStragglers)
  }

  // No table has this id, so a join's result does not depend on when it reads these orders.
  const id = FAST_ID
  const fast = () => ({
    topic: 'orders',
    id,
    timestampMs: FAST_MS + ++n * 1_000,
    value: { n, buyer: id, shop: 0, amount: 99 },
  })
  if (hasFastClock) {
    if (random.chance(0.5)) batches.splice(1, 0, [fast(), fast()])
    for (const batch of batches.slice(2))
      if (!isTable(batch[0].topic) && random.chance(0.5)) batch.splice(random.below(batch.length), 0, fast())
  }

  // A window closes in a task that gets a later record, although no filter passes it. An outer join may need two.
  for (const hours of [0, 1]) {
    const closers = ['orders', 'payments'].flatMap((topic) =>
      [...Array(IDS + 2).keys()].map((id) => ({
        topic,
        id,
        timestampMs: END_MS + hours * 60 * MINUTE_MS + ++n,
        value: { n, buyer: id, shop: id % SHOPS, amount: 0 },
      })),
    )
    batches.push(closers)
  }
  return batches
}

/** Each topic is a table of its records. `latest_TOPIC` has a table's final rows. */
export function duckDbTables(records): string {
  const statements = Object.entries(COLUMNS).map(([topic, columns]) => {
    const rows = records
      .filter((record) => record.topic === topic)
      .map(
        ({ id, timestampMs, value }) =>
          `(${[id, timestampMs, ...columns.map((name) => value?.[name] ?? 'NULL')]})`,
      )
    return `CREATE OR REPLACE TABLE ${topic} AS FROM (VALUES ${rows}) AS t(id, ts, ${columns});
      CREATE OR REPLACE VIEW latest_${topic} AS
        FROM (FROM ${topic} QUALIFY ts = max(ts) OVER (PARTITION BY id)) WHERE n IS NOT NULL;`
  })
  return statements.join('\n')
}
