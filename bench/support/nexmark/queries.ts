/** NEXMark's queries in `sluice/streams`. test/interop/support/java/Nexmark.java has the same topologies. */
import { defineTopic, StreamsBuilder, serializers, type Topology, windows } from 'sluice/streams'
import { auctions, bids, persons } from './events.ts'

const WINDOW_MS = 10_000
const DAY_MS = 86_400_000
const FINAL = { until: 'window-closes' } as const

const read = (builder: StreamsBuilder, topic) => builder.stream(topic).nonNull()
const windowOf = (timeMs: number): number => timeMs - (timeMs % WINDOW_MS)

function addToStatistics(_key, { price }, statistics) {
  statistics.total++
  statistics[price < 10_000 ? 'rank1' : price < 1_000_000 ? 'rank2' : 'rank3']++
  statistics.min = Math.min(statistics.min, price)
  statistics.max = Math.max(statistics.max, price)
  statistics.sum += price
  return statistics
}

/** An `isTable` result has updates, which an engine may skip, so only its last value per key counts. */
export const QUERIES = {
  /** Currency conversion. */
  q1: {
    inputs: [bids],
    isTable: false,
    build: (builder) =>
      read(builder, bids).mapValues((bid) => ({ ...bid, price: Math.floor((bid.price * 908) / 1_000) })),
  },
  /** Sellers in three states with an auction in category 10. */
  q3: {
    inputs: [persons, auctions],
    isTable: false,
    build: (builder) =>
      read(builder, auctions)
        .filter((_seller, { category }) => category === 10)
        .join(
          read(builder, persons)
            .filter((_id, { state }) => state === 'OR' || state === 'ID' || state === 'CA')
            .toTable(),
          ({ id }, { name, city, state }) => ({ name, city, state, id }),
        ),
  },
  /** The auction with the most bids in each hopping window. The lowest id wins a tie. */
  q5: {
    inputs: [bids],
    isTable: true,
    build: (builder) =>
      read(builder, bids)
        .groupByKey()
        .windowedBy(windows.hopping({ sizeMs: WINDOW_MS, advanceMs: 2_000, graceMs: 0 }))
        .count()
        .suppress(FINAL)
        .toStream()
        .map(({ key, startMs }, count) => [String(startMs), { auction: Number(key), count }])
        .groupByKey()
        .reduce((a, b) => (b.count > a.count || (b.count === a.count && b.auction < a.auction) ? b : a))
        .toStream(),
  },
  /** The highest bid of each tumbling window. */
  q7: {
    inputs: [bids],
    isTable: false,
    build: (builder) =>
      read(builder, bids)
        .groupBy(() => 'all')
        .windowedBy(windows.tumbling({ sizeMs: WINDOW_MS, graceMs: 0 }))
        .reduce((a, b) => (b.price > a.price ? b : a))
        .suppress(FINAL)
        .toStream()
        .selectKey(({ startMs }) => String(startMs)),
  },
  /** Persons who opened an auction in the window in which they registered. */
  q8: {
    inputs: [persons, auctions],
    isTable: true,
    build: (builder) =>
      read(builder, persons)
        .join(
          read(builder, auctions),
          ({ id, name, dateTime }, auction) =>
            windowOf(dateTime) === windowOf(auction.dateTime)
              ? { id, name, startMs: windowOf(dateTime) }
              : null,
          { withinMs: WINDOW_MS, graceMs: 0 },
        )
        .nonNull(),
  },
  /** The bids in each session of a bidder. */
  q11: {
    inputs: [bids],
    isTable: false,
    build: (builder) =>
      read(builder, bids)
        .groupBy((_auction, { bidder }) => String(bidder))
        .windowedBy(windows.session({ gapMs: WINDOW_MS, graceMs: 0 }))
        .count()
        .suppress(FINAL)
        .toStream()
        .map(({ key, startMs, endMs }, count) => [key, { count, startMs, endMs }]),
  },
  /** Statistics per auction and day. */
  q17: {
    inputs: [bids],
    isTable: true,
    build: (builder) =>
      read(builder, bids)
        .groupByKey()
        .windowedBy(windows.tumbling({ sizeMs: DAY_MS, graceMs: 0 }))
        .aggregate(
          () => ({ total: 0, rank1: 0, rank2: 0, rank3: 0, min: Number.MAX_SAFE_INTEGER, max: 0, sum: 0 }),
          addToStatistics,
        )
        .toStream()
        .selectKey(({ key, startMs }) => `${key}@${startMs}`),
  },
}

export const outputTopic = (name: string) =>
  defineTopic(name, { key: serializers.string, value: serializers.json() })

export function topologyOf(query: keyof typeof QUERIES, output: string): Topology {
  const builder = new StreamsBuilder()
  QUERIES[query].build(builder).to(outputTopic(output))
  return builder.build()
}
