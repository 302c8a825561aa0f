/** Broker sessions: heartbeats, timeouts, disconnects and probes. */
import { describe, expect, it } from 'vitest'
import { BrokerSessions } from '../../../src/coordination/metadata/broker-sessions.ts'

const one = { brokerId: 1, brokerEpoch: 10n }

function sessions(): BrokerSessions {
  const machine = new BrokerSessions(1_000)
  machine.receive({ type: 'heartbeat', incarnation: one, nowMs: 0 })
  return machine
}

describe('a broker session', () => {
  it('expires once, after the full timeout', () => {
    const machine = sessions()
    expect(machine.nextExpiryMs).toBe(1_000)
    expect(machine.receive({ type: 'tick', nowMs: 1_000 })).toEqual([])
    expect(machine.isLive(1)).toBe(true)
    expect(machine.receive({ type: 'tick', nowMs: 1_001 })).toEqual([{ type: 'fence', incarnation: one }])
    expect(machine.receive({ type: 'tick', nowMs: 9_000 })).toEqual([])
    expect(machine.nextExpiryMs).toBeNull()
  })

  it('is renewed only by heartbeats of the current incarnation', () => {
    const machine = sessions()
    machine.receive({ type: 'heartbeat', incarnation: { brokerId: 1, brokerEpoch: 20n }, nowMs: 500 })
    machine.receive({ type: 'heartbeat', incarnation: one, nowMs: 1_400 })
    expect(machine.receive({ type: 'tick', nowMs: 1_501 })).toEqual([
      { type: 'fence', incarnation: { brokerId: 1, brokerEpoch: 20n } },
    ])
  })

  it('triggers a probe on a disconnect, and stays alive', () => {
    const machine = sessions()
    expect(machine.receive({ type: 'disconnected', brokerId: 1 })).toEqual([
      { type: 'probe', incarnation: one },
    ])
    expect(machine.receive({ type: 'disconnected', brokerId: 7 })).toEqual([])
    expect(machine.isLive(1)).toBe(true)
  })

  it('ends when the probe is refused, unless the broker has registered again', () => {
    const machine = sessions()
    machine.receive({ type: 'heartbeat', incarnation: { brokerId: 1, brokerEpoch: 20n }, nowMs: 10 })
    expect(machine.receive({ type: 'probe-refused', incarnation: one })).toEqual([])
    const gone = { brokerId: 1, brokerEpoch: 20n }
    expect(machine.receive({ type: 'probe-refused', incarnation: gone })).toEqual([
      { type: 'fence', incarnation: gone },
    ])
  })

  it('does not block a new incarnation while it is only assumed', () => {
    const machine = new BrokerSessions(1_000)
    machine.receive({ type: 'assumed', incarnation: one, nowMs: 0 })
    expect(machine.isLive(1)).toBe(false)
    expect(machine.receive({ type: 'tick', nowMs: 1_001 })).toEqual([{ type: 'fence', incarnation: one }])
    machine.receive({ type: 'assumed', incarnation: one, nowMs: 2_000 })
    machine.receive({ type: 'heartbeat', incarnation: one, nowMs: 2_010 })
    expect(machine.isLive(1)).toBe(true)
  })

  it('is dropped when the broker leaves', () => {
    const machine = sessions()
    machine.receive({ type: 'left', brokerId: 1 })
    expect(machine.receive({ type: 'tick', nowMs: 5_000 })).toEqual([])
    expect(machine.isLive(1)).toBe(false)
  })
})
