/**
 * NEXMark's events, as JSON: of each 50, one is a person, three are auctions and 46 are bids. An event depends only on its
 * number, so each kind can be generated alone. Events are 1 ms apart, and refer only to earlier ones.
 */
import { type Client, defineTopic, serializers } from 'sluice/client'

export type Person = ReturnType<typeof personAt>
export type Auction = ReturnType<typeof auctionAt>
export type Bid = ReturnType<typeof bidAt>

const topic = <Value>(name: string) =>
  defineTopic(name, { key: serializers.string, value: serializers.json<Value>() })
/** The key is the id. */
export const persons = topic<Person>('person')
/** The key is the seller. */
export const auctions = topic<Auction>('auction')
/** The key is the auction. */
export const bids = topic<Bid>('bid')

const START_MS = Date.UTC(2026, 0, 1)
const EVENTS_PER_ROUND = 50
const AUCTIONS_PER_ROUND = 3
const BIDS_PER_ROUND = 46
const ACTIVE_PERSONS = 1_000
const OPEN_AUCTIONS = 100
/** The first id of each such batch is hot. */
const HOT_BATCH = 100
const STATES = ['AZ', 'CA', 'ID', 'OR', 'WA', 'WY']
const CITIES = ['Phoenix', 'Los Angeles', 'Boise', 'Portland', 'Seattle', 'Cheyenne']
const CHANNELS = ['Google', 'Facebook', 'Baidu', 'Apple']
const RECORDS_PER_SEND = 5_000

/** A generator of integers below a limit, seeded by the event's number. */
function randomOf(event: number) {
  let state = Math.imul(event, 0x2c1b3c6d)
  return (limit: number): number => {
    state = (state + 0x9e3779b9) | 0
    let mixed = Math.imul(state ^ (state >>> 16), 0x85ebca6b)
    mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
    return ((mixed ^ (mixed >>> 16)) >>> 0) % limit
  }
}

type Random = ReturnType<typeof randomOf>

function text(below: Random, length: number): string {
  let result = ''
  while (result.length < length) result += below(2 ** 32).toString(36)
  return result.slice(0, length)
}

/** All but one in `hotRatio` choose the hot id. */
function recentId(below: Random, latest: number, activeCount: number, hotRatio: number): number {
  return below(hotRatio) > 0
    ? latest - (latest % HOT_BATCH)
    : latest - below(Math.min(latest + 1, activeCount))
}

/** In cents, from 100 to 100,000,000, evenly on a logarithmic scale. */
const priceOf = (below: Random): number => Math.round(100 * 10 ** (below(6_000_000) / 1_000_000))

function personAt(id: number) {
  const event = id * EVENTS_PER_ROUND
  const below = randomOf(event)
  return {
    id,
    name: text(below, 12),
    emailAddress: `${text(below, 7)}@${text(below, 5)}.com`,
    creditCard: text(below, 16),
    city: CITIES[below(CITIES.length)],
    state: STATES[below(STATES.length)],
    dateTime: START_MS + event,
    extra: text(below, 120),
  }
}

function auctionAt(id: number) {
  const round = Math.floor(id / AUCTIONS_PER_ROUND)
  const event = round * EVENTS_PER_ROUND + 1 + (id % AUCTIONS_PER_ROUND)
  const below = randomOf(event)
  const initialBid = priceOf(below)
  return {
    id,
    itemName: text(below, 20),
    description: text(below, 100),
    initialBid,
    reserve: initialBid + priceOf(below),
    dateTime: START_MS + event,
    expires: START_MS + event + 1 + below(3_000),
    seller: recentId(below, round, ACTIVE_PERSONS, 4),
    category: 10 + below(5),
    extra: text(below, 330),
  }
}

function bidAt(index: number) {
  const round = Math.floor(index / BIDS_PER_ROUND)
  const event = round * EVENTS_PER_ROUND + 1 + AUCTIONS_PER_ROUND + (index % BIDS_PER_ROUND)
  const below = randomOf(event)
  return {
    auction: recentId(below, (round + 1) * AUCTIONS_PER_ROUND - 1, OPEN_AUCTIONS, 2),
    bidder: recentId(below, round, ACTIVE_PERSONS, 4),
    price: priceOf(below),
    channel: CHANNELS[below(CHANNELS.length)],
    dateTime: START_MS + event,
    extra: text(below, 60),
  }
}

/**
 * Creates the topics with one partition each, which makes the results deterministic. Writes `count` bids, and `count` persons and
 * auctions together, so that every query reads as many records.
 */
export async function writeEvents(client: Client, count: number): Promise<void> {
  const personCount = Math.ceil(count / (1 + AUCTIONS_PER_ROUND))
  const kinds = [
    { to: persons, total: personCount, eventAt: personAt, keyField: 'id' },
    { to: auctions, total: count - personCount, eventAt: auctionAt, keyField: 'seller' },
    { to: bids, total: count, eventAt: bidAt, keyField: 'auction' },
  ]
  const configs = { 'retention.ms': -1 }
  await client.admin.createTopics(kinds.map(({ to: { name } }) => ({ name, partitions: 1, configs })))
  await using producer = client.producer()
  for (const { to, total, eventAt, keyField } of kinds)
    for (let start = 0; start < total; start += RECORDS_PER_SEND) {
      const records = Array.from({ length: Math.min(RECORDS_PER_SEND, total - start) }, (_, index) => {
        const value = eventAt(start + index)
        return { key: String(value[keyField]), value, timestampMs: value.dateTime }
      })
      await producer.send(to, records)
    }
}
