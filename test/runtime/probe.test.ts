/** Probing a live, a dying and an unreachable listener. */
import { describe, expect, it } from 'vitest'
import type { Connection, Receiver } from '../../src/runtime/network.ts'
import { probeAddress } from '../../src/runtime/probe.ts'
import { TestClock } from '../storage/support/world.ts'

/** The outcome of one connection attempt. */
type Outcome = 'refused' | 'unreachable' | 'taken' | 'taken and reset' | 'taken and greeted'

function connection(outcome: Outcome, clock: TestClock): Connection {
  return {
    remoteAddress: '',
    remotePort: 0,
    localAddress: '',
    localPort: 0,
    unsentBytes: 0,
    start(receiver: Receiver) {
      if (outcome === 'taken and reset') clock.schedule(1, () => receiver.closed(null))
      if (outcome === 'taken and greeted') clock.schedule(1, () => receiver.received(1))
    },
    write() {},
    pause() {},
    resume() {},
    end() {},
    destroy() {},
    abort() {},
  }
}

/** Probes with these outcomes, repeating the last. Returns the result and the time taken. */
async function probe(outcomes: readonly Outcome[]) {
  const clock = new TestClock()
  const began = clock.nowMs
  let dials = 0
  const connect = async (): Promise<Connection> => {
    const outcome = outcomes[Math.min(dials++, outcomes.length - 1)] ?? 'unreachable'
    if (outcome === 'refused') throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
    if (outcome === 'unreachable') throw Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' })
    return connection(outcome, clock)
  }
  let found: string | null = null
  const looking = probeAddress({ clock, network: { connect } }, 'node', 1, 200).then((presence) => {
    found = presence
  })
  while (found === null) {
    for (let turn = 0; turn < 10; turn++) await Promise.resolve()
    if (found === null) clock.advance(1)
  }
  await looking
  return { found, dials, tookMs: clock.nowMs - began }
}

describe('probeAddress', () => {
  it('finds a listener if the connection stays open or delivers data', async () => {
    expect(await probe(['taken'])).toEqual({ found: 'listening', dials: 1, tookMs: 30 })
    expect(await probe(['taken and greeted'])).toEqual({ found: 'listening', dials: 1, tookMs: 1 })
  })

  it('distinguishes a refused connection from a timeout', async () => {
    expect(await probe(['refused'])).toEqual({ found: 'refused', dials: 1, tookMs: 0 })
    expect(await probe(['unreachable'])).toEqual({ found: 'unreachable', dials: 1, tookMs: 0 })
  })

  it('is not fooled by the last connections that a dying process accepts', async () => {
    expect(await probe(['taken and reset', 'taken and reset', 'refused'])).toMatchObject({
      found: 'refused',
      dials: 3,
    })
  })

  it('finds a listener that keeps accepting and closing', async () => {
    expect((await probe(['taken and reset'])).found).toBe('listening')
  })
})
