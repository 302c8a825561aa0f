/**
 * Runs a seed's queries on simulated servers, each as one statement and as a chain, and compares their final results with DuckDB's.
 *
 *   node test/integration/sql-oracle/run.ts FIRST_SEED COUNT
 */
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { EARLIEST } from '../../services/sql/api.ts'
import { startSqlCluster } from '../../services/sql/servers.ts'
import { converse } from '../iceberg/lake.ts'
import { chainOf, creationOf } from './chains.ts'
import { COLUMNS, DISORDER_MS, duckDbTables, END_MS, generateInput, isTable, MINUTE_MS } from './inputs.ts'
import { generateQueries } from './queries.ts'

const LATE_MS = 30 * MINUTE_MS
const SETTLE_MS_MAX = 60_000
const BROKER_CONFIGS = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
  'group.initial.rebalance.delay.ms': '0',
  'group.min.session.timeout.ms': '500',
}

export function startOracle() {
  if (!process.env.ICEBERG_READERS)
    throw new Error('DuckDB is missing. Run: export ICEBERG_READERS=$(.ci/iceberg-readers)')
  return converse([join(process.env.ICEBERG_READERS, 'bin/python'), join(import.meta.dirname, 'oracle.py')])
}

/** Sixteen consecutive seeds have each set-up once. */
function setUpOf(seed: number) {
  const [isPartitioned, isLive, isClustered, hasFaults] = [1, 2, 4, 8].map((bit) => (seed & bit) !== 0)
  return { isPartitioned, isLive, serverCount: isClustered ? 3 : 1, hasFaults }
}

/** Each topic has its own count and partitioner. Some partitions get most keys, and some none. */
function placementOf(random, isPartitioned: boolean) {
  const count = isPartitioned ? random.pick([2, 3, 4]) : 1
  const partitions = Array.from({ length: 12 }, () => Math.min(random.below(count), random.below(count + 1)))
  return { count, partitions }
}

function declarationOf(topic: string): string {
  const [kind, key] = isTable(topic) ? ['TABLE', 'PRIMARY KEY'] : ['STREAM', 'KEY']
  const columns = COLUMNS[topic].map((name) => `${name} INT`)
  return `CREATE ${kind} ${topic} (k STRUCT<id INT> ${key}, ${columns}) WITH (KAFKA_TOPIC='${topic}', FORMAT='JSON');`
}

const sorted = (rows) => rows.map((row) => JSON.stringify(row)).sort()

/** A stream's records count each, so that a duplicate shows. */
function rowsOf(records, { sluice, closes }) {
  const current = sluice.startsWith('TABLE')
    ? [...new Map(records.map((record) => [record.key.toString('hex'), record])).values()]
    : records
  const kept = current.filter(
    ({ value, timestampMs }) => value !== null && !(closes && timestampMs >= END_MS),
  )
  return sorted(kept.map(({ value }) => Object.values(JSON.parse(value))))
}

/** Returns what went wrong. */
export async function runSeed(seed: number, oracle): Promise<string[]> {
  const random = new SeededRandom(seed, 'sql-oracle')
  const setUp = setUpOf(seed)
  const lagsMs = random.pick([[], [], [], [], [DISORDER_MS], [DISORDER_MS, LATE_MS]])
  const hasLate = lagsMs.includes(LATE_MS)
  const hasFastClock = random.chance(0.5)
  const batches = generateInput(random, lagsMs, hasFastClock)
  const isLiveInPlace = setUp.isLive && !setUp.isPartitioned
  const singles = generateQueries(random, { isOrdered: lagsMs.length === 0, hasLate, isLiveInPlace })
  const queries = [...singles, ...singles]
  const [, ...results] = await oracle(duckDbTables(batches.flat()), ...queries.map(({ duckDb }) => duckDb))
  const expected = results.map(sorted)

  const placements = new Map(
    Object.keys(COLUMNS).map((name) => [name, placementOf(random, setUp.isPartitioned)]),
  )
  const outputs = queries.map((_, index) => `OUT${index}`)
  const topics = [...[...placements].map(([name, { count }]) => ({ name, partitions: count })), ...outputs]
  await using cluster = await startSqlCluster({ seed, topics, configs: BROKER_CONFIGS })
  const { virtual, client } = cluster
  const start = () => cluster.start({ 'ksql.streams.session.timeout.ms': 1_500 })
  const servers = []
  while (servers.length < setUp.serverCount) servers.push(await start())

  const producer = client.producer()
  const send = (batch) => {
    const sends = [...Map.groupBy(batch, ({ topic }) => topic)].map(([topic, records]) =>
      producer.send(
        topic,
        records.map(({ id, value, timestampMs }) => ({
          key: JSON.stringify({ id }),
          value: value && JSON.stringify(value),
          partition: placements.get(topic).partitions[id],
          timestampMs,
        })),
      ),
    )
    return virtual.run(Promise.all(sends))
  }
  const received = []
  void (async () => {
    for await (const record of client.consumer({ topics: outputs })) received.push(record)
  })()

  if (!setUp.isLive) await send(batches.flat())
  const creations = queries.map((query, index) =>
    index < singles.length
      ? creationOf(outputs[index], query.sluice)
      : chainOf(random, outputs[index], query, setUp.isPartitioned).join('\n'),
  )
  await servers[0].execute([...Object.keys(COLUMNS).map(declarationOf), ...creations].join('\n'), EARLIEST)

  let isPaused = false
  const togglePause = async () => {
    isPaused = !isPaused
    await servers[0].execute(isPaused ? 'PAUSE ALL;' : 'RESUME ALL;')
  }
  const injectFault = async () => {
    const index = random.below(servers.length)
    const fault = random.pick(['kill', 'freeze', 'pause', 'pause'])
    if (fault === 'pause') await togglePause()
    else if (fault === 'freeze') servers[index].freeze(200 + random.below(2_300))
    else {
      servers[index].kill()
      servers[index] = await start()
    }
  }
  for (const batch of batches) {
    if (setUp.isLive) await send(batch)
    // A join in place cannot know of a record that it has not fetched yet.
    await virtual.pass(isLiveInPlace ? 150 : random.pick([0, 30, 200]))
    if (setUp.hasFaults && random.chance(0.25)) await injectFault()
  }
  if (isPaused) await togglePause()

  const differences = async () => {
    const found = queries.map((query, index) =>
      rowsOf(
        received.filter(({ topic }) => topic === outputs[index]),
        query,
      ),
    )
    const wrong = [...queries.keys()].filter((index) => !isDeepStrictEqual(found[index], expected[index]))
    const [{ queryDescriptions }] = await servers[0].execute('SHOW QUERIES EXTENDED;')
    return queryDescriptions.flatMap(({ sinks: [sink], warnings, queryErrors }) => {
      // A link of a chain is named after the chain's output.
      const index = outputs.indexOf(sink.split('_')[0])
      const isLate = ({ message }) => hasLate && message.includes('after the grace period')
      const isExcused = (warning) => isLate(warning) || (hasFastClock && warning.kind === 'future-timestamp')
      const unexpected = warnings.filter((warning) => !isExcused(warning))
      const isWrong = sink === outputs[index] && wrong.includes(index) && !warnings.some(isLate)
      if (unexpected.length === 0 && !isWrong) return []
      const absent = (rows, others) => rows.filter((row) => !others.includes(row)).slice(0, 5)
      const facts = {
        setUp,
        hasFastClock,
        counts: [found[index].length, expected[index].length],
        missing: absent(expected[index], found[index]),
        extra: absent(found[index], expected[index]),
        unexpected,
        queryErrors,
      }
      return `${creations[index]}\n${JSON.stringify(facts)}`
    })
  }
  for (let waitedMs = 0; waitedMs < SETTLE_MS_MAX && (await differences()).length > 0; waitedMs += 1_000)
    await virtual.pass(1_000)
  // Duplicates would arrive after the results first look complete.
  await virtual.pass(1_000)
  return await differences()
}

if (import.meta.main) {
  const [first, count] = process.argv.slice(2).map(Number)
  await using oracle = startOracle()
  let failed = 0
  for (let seed = first; seed < first + count; seed++) {
    const violations = await runSeed(seed, oracle).catch((error) => [error.stack])
    if (violations.length > 0) console.log(`seed ${seed} (failure ${++failed}):\n${violations.join('\n')}`)
  }
  console.log({ seeds: count, failed })
  process.exitCode = failed > 0 ? 1 : 0
}
