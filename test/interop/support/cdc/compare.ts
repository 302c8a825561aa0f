/** Compares Sluice's records with Debezium's, field by field. */
import { isDeepStrictEqual } from 'node:util'
import { parse } from 'lossless-json'

/** Where Sluice differs on purpose. The guide lists each. A pattern matches `.TOPIC.INDEX.PATH`. */
export const KNOWN_DIFFERENCES = [
  // Debezium's snapshot has generated columns, which its stream then never updates.
  /\.generated\.[01]\.value\./,
  // With binary.handling.mode=base64, Debezium reports an unchanged value as null.
  /^\.modes\.public\.documents\.\d\.value\.payload\.after\.data$/,
  // Debezium counts logical messages under the address of a Java object.
  /^\.modes\.transaction\.25\.value\.payload\.data_collections\.0\.data_collection$/,
]

/** Leaves out what depends on the moment of reading. Numbers stay text. */
function parseEvent(text: string | null) {
  const event = text === null ? null : parse(text, null, (number) => `#${number}`)
  const { payload } = event ?? {}
  for (const name of ['ts_ms', 'ts_us', 'ts_ns']) {
    if (payload?.[name] && !payload.status) payload[name] = 'now'
    if (payload?.source && (payload.op === 'r' || payload.source.txId === null)) payload.source[name] = 'now'
  }
  if (payload?.op === 'r') Object.assign(payload.source, { txId: 'own', lsn: 'own', sequence: 'own' })
  payload?.data_collections?.sort((a, b) => (a.data_collection < b.data_collection ? -1 : 1))
  return event
}

/** Takes records by topic, and returns them as plain JSON. */
export function toEvents(topics) {
  const toEvent = ({ key, value, headers }) => ({
    key: parseEvent(key && String(key)),
    value: parseEvent(value && String(value)),
    headers: headers.map((header) => `${header.key}=${header.key.endsWith('runId') ? 'own' : header.value}`),
  })
  return Object.fromEntries(Object.entries(topics).map(([topic, records]) => [topic, records.map(toEvent)]))
}

function* differencesOf(path: string, debezium, sluice) {
  if (isDeepStrictEqual(debezium, sluice)) return
  if (![debezium, sluice].every((side) => typeof side === 'object' && side !== null)) {
    yield { path, debezium, sluice }
    return
  }
  for (const name of new Set([...Object.keys(debezium), ...Object.keys(sluice)]))
    yield* differencesOf(`${path}.${debezium[name]?.field ?? name}`, debezium[name], sluice[name])
}

/** Returns the differences that are not known, and the known ones that did not occur. */
export function compareEvents(debezium, sluice, expected = KNOWN_DIFFERENCES): string[] {
  const all = [...differencesOf('', debezium, sluice)]
  const show = (value) => JSON.stringify(value)?.slice(0, 200)
  return [
    ...all
      .filter(({ path }) => !expected.some((known) => known.test(path)))
      .map(({ path, debezium, sluice }) => `${path}: Debezium ${show(debezium)}, Sluice ${show(sluice)}`),
    ...expected
      .filter((known) => !all.some(({ path }) => known.test(path)))
      .map((known) => `No difference at ${known}`),
  ]
}
