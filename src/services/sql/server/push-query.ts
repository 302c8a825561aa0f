/** Runs a push query: straight from its topic if it needs no state, and otherwise as an application of its own. */

import type { StreamsEvent } from '../../../streams/runtime/events.ts'
import { boundsOfKey, type Key, rowOfKey } from '../execution/keys.ts'
import { baseOf, rowsAfterBase } from '../execution/rows.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import { type StepOf, startOf, stepsOf } from '../planner/plan.ts'
import type { Selection } from '../planner/select.ts'
import type { Row } from '../types/sql-types.ts'
import type { Applications } from './applications.ts'
import type { Engine } from './engine.ts'
import { type Batches, inSlices, type ResultRow } from './results.ts'
import { scanTopic, sourceRows } from './topic-scan.ts'

/** Beyond this, the query waits for its client. */
const PENDING_ROWS_MAX = 1_000

function tombstoneOf(key: Key, { step, keyPositions }: Selection): ResultRow[] {
  if (!step.isTable) return []
  const parts = [...rowOfKey(key, step), ...(step.window === null ? [] : boundsOfKey(key))]
  return [{ values: keyPositions.map((position) => parts[position] ?? null), isTombstone: true }]
}

/** Undefined unless the result is a table, with its whole key and the start of its window among the columns. */
export function keyColumnsOf({ step, keyPositions }: Selection): number[] | undefined {
  const length = step.keyTypes.length + (step.window === null ? 0 : 1)
  const columns = Array.from({ length }, (_, position) => keyPositions.indexOf(position))
  return step.isTable && !columns.includes(-1) ? columns : undefined
}

/** A filter on a table needs the old rows, to tell which tombstones to send. */
export function isStateless({ step }: Selection): boolean {
  const base = baseOf(step)
  return base.kind === 'source' && !(base.isTable && stepsOf(step).some(({ kind }) => kind === 'filter'))
}

export async function pushFromTopic(
  { client, world }: Pick<Engine, 'client' | 'world'>,
  selection: Selection,
  environment: TopologyEnvironment,
  signal: AbortSignal,
): Promise<Batches> {
  const base = baseOf(selection.step) as StepOf<'source'>
  const records = await scanTopic(client, base.source.topic, {
    from: startOf(base, environment.config),
    ends: false,
    signal,
    report: (message) => environment.report(message, 'input'),
  })
  const resultsOf = rowsAfterBase(selection.step, environment)
  const changesOf = ([key, row]: readonly [Key, Row | null]): ResultRow[] => {
    return row === null ? tombstoneOf(key, selection) : resultsOf(row).map((values) => ({ values }))
  }
  return inSlices(sourceRows(records, base, environment, world.clock), changesOf, world.clock, signal)
}

export async function pushFromApplication(
  applications: Applications,
  selection: Selection,
  environment: TopologyEnvironment,
  signal: AbortSignal,
  track: (cleanup: Promise<void>) => void,
): Promise<Batches> {
  const id = applications.transientId()
  const stop = new AbortController()
  let pending: ResultRow[] = []
  let arrival = Promise.withResolvers<void>()
  let room = Promise.withResolvers<void>()
  const deliver = async (row: Row | null, key: Key): Promise<null> => {
    if (stop.signal.aborted) return null
    pending.push(...(row === null ? tombstoneOf(key, selection) : [{ values: row }]))
    arrival.resolve()
    if (pending.length >= PENDING_ROWS_MAX) await room.promise
    return null
  }

  // A client cannot see a task that has halted or is retrying, so its query ends with the error.
  const failure = Promise.withResolvers<Error>()
  const onEvent = (event: StreamsEvent): void => {
    if (event.type === 'problem' && event.error !== undefined) failure.resolve(event.error)
    // The query goes on when a wait ends, such as one for a paused writer. A single task may only be waiting for a slow client.
    else if (event.type === 'problem' && event.task === null) environment.report(event.message, 'input')
    if (event.type === 'warning' && event.kind !== 'records-dropped')
      environment.report(event.message, 'input')
  }

  const streams = await applications.create(
    id,
    { root: selection.step, sink: null },
    environment,
    onEvent,
    (rows) => void rows.mapValuesAsync(deliver, { concurrency: 1 }),
  )
  await applications.commitStart(id, selection.step, environment.config)

  return (async function* () {
    let outcome: { readonly error?: unknown } | null = null
    const end = (result: { readonly error?: unknown }): void => {
      outcome ??= result
      arrival.resolve()
    }
    const halt = (): void => {
      stop.abort()
      room.resolve()
    }
    signal.addEventListener('abort', halt)
    if (signal.aborted) halt()

    const running = applications.run(id, streams, stop.signal).then(
      () => end({}),
      (error: unknown) => end({ error }),
    )
    void failure.promise.then((error) => end({ error }))
    track(running.then(() => applications.remove(id)))

    try {
      while (outcome === null) {
        await arrival.promise
        const batch = pending
        room.resolve()
        pending = []
        arrival = Promise.withResolvers()
        room = Promise.withResolvers()
        yield batch
      }
      if ('error' in outcome) throw (outcome as { error: unknown }).error
    } finally {
      halt()
    }
  })()
}
