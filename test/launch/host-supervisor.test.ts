/** The supervisor of `sluice start --brokers`, with scripted processes in virtual time. */
import { expect, it } from 'vitest'
import { HostSupervisor } from '../../src/launch/host-supervisor.ts'
import { manualClock, watch } from '../support/manual-clock.ts'

const IDS = [1, 1001, 2001]

/** `failing` holds the events that fail, such as `start 1001`. */
async function startHost({ count = 3, stored = null, used = [], failing = new Set<string>() } = {}) {
  const clock = manualClock()
  const events: string[] = []
  const errors: string[] = []
  const running = new Map()
  const step = async (event: string) => {
    events.push(event)
    if (failing.has(event)) throw new Error(`${event} failed`)
  }
  const exit = (id: number, isClean: boolean, cause: string) => {
    const listener = running.get(id)
    running.delete(id)
    listener?.onExit(isClean, cause)
  }

  const brokers = IDS.map((id) => ({ id, listeners: [], directories: [`/${id}`], configs: [] }))
  const supervisor = new HostSupervisor({ hostId: 'a', count, brokers }, stored, {
    clock,
    terminal: { write: async () => {}, writeError: (text) => errors.push(text) },
    removal: {
      setCordoned: (id, isCordoned) => step(`${isCordoned ? 'cordon' : 'uncordon'} ${id}`),
      drain: (id) => step(`drain ${id}`),
      unregister: (id) => step(`unregister ${id}`),
    },
    spawn({ id }, listener) {
      running.set(id, listener)
      step(`start ${id}`).then(
        () => listener.onLine('listening on a:1'),
        () => exit(id, false, 'exit code 1'),
      )
      return { signal: () => void step(`stop ${id}`).then(() => exit(id, true, 'exit code 0')) }
    },
    hasData: ({ id }) => used.includes(id),
    store: (layout) => events.push(`store ${layout.brokers.map(({ id }) => id)}`),
    startServices: async () => true,
    stopServices: async () => {},
  })
  const outcome = watch(supervisor.run())
  await clock.advance()
  return {
    supervisor,
    clock,
    events,
    errors,
    running,
    failing,
    outcome,
    kill: (id) => exit(id, false, 'SIGKILL'),
  }
}

it('starts the voter first, stores the brokers before they run, and stops the voter last', async () => {
  const { supervisor, clock, events, outcome } = await startHost()
  supervisor.stop()
  await clock.advance()
  expect(events).toEqual([
    'start 1',
    'store 1,1001,2001',
    'start 1001',
    'start 2001',
    'stop 1001',
    'stop 2001',
    'stop 1',
  ])
  expect(outcome.value).toBe(0)
})

it('restarts a broker with a back-off, which starts again after a stable run', async () => {
  const { clock, running, kill } = await startHost()
  for (const [ranMs, delayMs] of [
    [0, 500],
    [0, 1_000],
    [0, 2_000],
    [60_000, 500],
  ]) {
    await clock.advance(ranMs)
    kill(1001)
    await clock.advance(delayMs - 1)
    expect(running.has(1001)).toBe(false)
    await clock.advance(1)
    expect(running.has(1001)).toBe(true)
  }
})

it('restarts nothing after a stop', async () => {
  const { supervisor, clock, running, kill, outcome } = await startHost()
  kill(1001)
  supervisor.stop()
  await clock.advance(60_000)
  expect([running.size, outcome.value]).toEqual([0, 0])
})

it('stores nothing if the first broker does not start', async () => {
  const { events, errors, outcome } = await startHost({ failing: new Set(['start 1']) })
  expect(events).toEqual(['start 1'])
  expect(errors).toEqual([
    'sluice: broker 1 failed to start (exit code 1); stopping the brokers of this host\n',
  ])
  expect(outcome.value).toBe(1)
})

it('stops the host when a broker can no longer start', async () => {
  const { clock, errors, running, failing, kill, outcome } = await startHost()
  failing.add('start 2001')
  kill(2001)
  await clock.advance(60_000)
  expect(errors.at(-1)).toContain('broker 2001 failed to start 5 times in a row')
  expect([running.size, outcome.value]).toEqual([0, 1])
})

it('drains a broker before it stops it, and forgets it last', async () => {
  const { events, running } = await startHost({ count: 1 })
  expect(events.slice(4)).toEqual([
    ...['cordon 1001', 'cordon 2001', 'store 1,1001,2001'],
    ...['drain 2001', 'stop 2001', 'unregister 2001', 'store 1,1001'],
    ...['drain 1001', 'stop 1001', 'unregister 1001', 'store 1'],
  ])
  expect([...running.keys()]).toEqual([1])
})

it.each(['drain 2001', 'unregister 2001'])('keeps the broker and retries while %s fails', async (event) => {
  const { clock, events, errors, running, failing } = await startHost({ count: 2, failing: new Set([event]) })
  expect(errors[0]).toContain(`cannot change to --brokers 2 yet: ${event} failed`)
  expect(running.has(2001)).toBe(true)
  expect(events).not.toContain('store 1,1001')

  failing.clear()
  await clock.advance(1_000)
  expect(events.at(-1)).toBe('store 1,1001')
  expect(running.has(2001)).toBe(false)
})

it('uncordons a broker that is wanted again before its drain has ended', async () => {
  const stored = { hostId: 'a', count: 2, brokers: IDS.map((id) => ({ id, isDraining: id === 2001 })) }
  const { events } = await startHost({ stored })
  expect(events.slice(4)).toEqual(['uncordon 2001', 'store 1,1001,2001'])
})

it('uncordons a removed broker that is wanted again with its old directory', async () => {
  const stored = { hostId: 'a', count: 1, brokers: [{ id: 1, isDraining: false }] }
  const { events } = await startHost({ stored, used: [1, 2001] })
  expect(events.slice(4)).toEqual(['uncordon 2001', 'store 1,1001,2001'])
})

it('serves while a broker that leaves cannot start, and removes it once it can', async () => {
  const { clock, events, running, failing } = await startHost({ count: 2, failing: new Set(['start 2001']) })
  await clock.advance(300_000)
  expect([...running.keys()]).toEqual([1, 1001])
  expect(events).not.toContain('drain 2001')

  failing.clear()
  await clock.advance(30_000)
  expect(events.slice(-4)).toEqual(['drain 2001', 'stop 2001', 'unregister 2001', 'store 1,1001'])
})
