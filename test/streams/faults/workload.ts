/** A topology with most kinds of state, its input, and the results that it must have whatever fails. */
import { defineTopic, StreamsBuilder, serializers, TestDriver, windows } from '../../../src/streams/index.ts'

const topic = (name: string) => defineTopic(name, { key: serializers.string, value: serializers.json() })

export const PARTITION_COUNT = 3
export const USER_COUNT = 20
export const [events, teams] = [topic('events'), topic('teams')]
/** Every record of these must appear exactly once. */
const LOGS = ['counts', 'closed-windows', 'pairs', 'first-seen'].map(topic)
/** These depend on how partitions interleave, so only their final rows are compared. */
const TABLES = ['sums', 'team-sizes', 'members'].map(topic)
export const TOPICS = [events, teams, ...LOGS, ...TABLES].map(({ name }) => ({
  name,
  partitions: PARTITION_COUNT,
}))

export function topology() {
  const builder = new StreamsBuilder()
  const [[counts, closedWindows, pairs, firstSeen], [sums, teamSizes, members]] = [LOGS, TABLES]
  const input = builder.stream(events).nonNull()
  input.groupByKey().count({ name: 'counts' }).toStream().to(counts)
  input
    .groupByKey()
    .windowedBy(windows.hopping({ sizeMs: 20_000, advanceMs: 10_000, graceMs: 0 }))
    .count()
    .suppress({ until: 'window-closes' })
    .toStream()
    .map(({ key, startMs }, count) => [`${key}@${startMs}`, count])
    .to(closedWindows)
  const { even, other: odd } = input.split({ even: (_user, { id }) => id % 2 === 0 })
  even.leftJoin(odd, (a, b) => [a.id, b?.id ?? null], { withinMs: 3_000, graceMs: 1_000 }).to(pairs)
  input
    .mapValuesAsync(async ({ team }) => team)
    .deduplicate({ id: (_user, team) => team, withinMs: 10 ** 12 })
    .to(firstSeen)
  input
    .groupBy((_user, { team }) => team)
    .aggregate(
      () => 0,
      (_team, { id }, sum) => sum + id,
    )
    .toStream()
    .to(sums)
  const users = input.mapValues(({ team }) => team).toTable()
  users
    .groupBy((user, team) => [team, user])
    .count()
    .toStream()
    .to(teamSizes)
  users
    .joinOnForeignKey(
      builder.table(teams),
      (team) => team,
      (team, motto) => `${team}:${motto}`,
    )
    .toStream()
    .to(members)
  return builder.build()
}

/** In the order of their timestamps. The last round is much later, and closes every earlier window in every partition. */
export function inputOf(count: number, below: (limit: number) => number) {
  const event = (id: number, user: number, timestampMs: number) => ({
    to: events,
    key: `user-${user}`,
    value: { id, team: `team-${below(6)}` },
    timestampMs,
  })
  const records = Array.from({ length: count }, (_, id) =>
    below(20) === 0
      ? { to: teams, key: `team-${below(6)}`, value: below(5) === 0 ? null : id, timestampMs: id * 250 }
      : event(id, below(USER_COUNT), id * 250),
  )
  return [
    ...records,
    ...Array.from({ length: USER_COUNT }, (_, user) =>
      event(2 * (count + user) + 1, user, count * 250 + 600_000),
    ),
  ]
}

function summarize(recordsOf) {
  const rowsOf = (output) =>
    [...new Map(recordsOf(output).map(({ key, value }) => [key, value]))].filter(
      ([, value]) => value !== null,
    )
  const texts = (rows) => rows.map((row) => JSON.stringify(row)).sort()
  return Object.fromEntries([
    ...LOGS.map((output) => [
      output.name,
      texts(recordsOf(output).map(({ key, value, timestampMs }) => [key, value, timestampMs])),
    ]),
    ...TABLES.map((output) => [output.name, texts(rowsOf(output))]),
  ])
}

/** The results without faults. */
export async function expectedOf(input) {
  const driver = new TestDriver(topology())
  for (const { to, ...record } of input) await driver.pipeAsync(to, record)
  return summarize((output) => driver.read(output))
}

/** Follows the outputs, and returns a function that summarizes what is committed so far. */
export function followOutputs(client) {
  const received = []
  const consumer = client.consumer({ topics: [...LOGS, ...TABLES], retryTimeoutMs: Number.POSITIVE_INFINITY })
  void (async () => {
    for await (const record of consumer) received.push(record)
  })()
  return () => summarize(({ name }) => received.filter((record) => record.topic === name))
}
