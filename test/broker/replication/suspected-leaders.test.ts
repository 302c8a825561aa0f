import { expect, it } from 'vitest'
import {
  SUSPECTED_LEADER_BRIEF_MS,
  SUSPECTED_LEADER_MS,
  SuspectedLeaders,
} from '../../../src/broker/replication/suspected-leaders.ts'
import { TestClock } from '../../storage/support/world.ts'

type Wishes = Parameters<SuspectedLeaders['reply']>[0]['connection']

/** The leader in the metadata, and a client that requests it. */
class Scene {
  readonly clock = new TestClock()
  readonly doubts = new SuspectedLeaders(this.clock)
  leader = 1
  readonly told: number[] = []
  readonly #closed: (() => void)[] = []
  readonly #requestWaiting: (() => void)[] = []
  #connection: Wishes | null = null

  ask(): void {
    const wish = (list: (() => void)[]) => (callback: () => void) => {
      list.push(callback)
      return () => list.splice(list.indexOf(callback), 1)
    }
    this.#connection ??= {
      onClosed: wish(this.#closed),
      onRequestWaiting: wish(this.#requestWaiting),
    }
    const call = { reply: (leader: number) => void this.told.push(leader), connection: this.#connection }
    const leader = (): number => this.leader
    this.doubts.reply(call, leader, (one) => [one])
  }

  elect(leader: number): void {
    this.leader = leader
    this.doubts.onMetadataChanged()
  }

  requestWaits(): void {
    for (const callback of [...this.#requestWaiting]) callback()
    this.clock.turn()
  }

  closes(): void {
    for (const callback of [...this.#closed]) callback()
    this.clock.turn()
  }

  get wishes(): number {
    return this.#closed.length + this.#requestWaiting.length
  }
}

it('responds at once unless the response names a suspected leader', () => {
  const scene = new Scene()
  scene.ask()
  scene.doubts.suspect(2)
  scene.ask()
  expect(scene.told).toEqual([1, 1])
})

it('responds once with the successor as soon as there is one, and cleans up', () => {
  const scene = new Scene()
  scene.doubts.suspect(1)
  scene.ask()
  scene.ask()
  scene.elect(1)
  expect(scene.told).toEqual([])
  scene.elect(3)
  expect(scene.told).toEqual([3, 3])
  expect(scene.wishes).toBe(0)
  scene.clock.advance(SUSPECTED_LEADER_MS)
  expect(scene.told).toEqual([3, 3])
})

it('responds with the old leader when the suspicion expires', () => {
  const scene = new Scene()
  scene.doubts.suspect(1)
  scene.clock.advance(SUSPECTED_LEADER_MS - 1)
  scene.ask()
  expect(scene.told).toEqual([])
  scene.clock.advance(1)
  expect(scene.told).toEqual([1])
  scene.ask()
  expect(scene.told).toEqual([1, 1])
})

it('responds when the leader is reachable again', () => {
  const scene = new Scene()
  scene.doubts.suspect(1)
  scene.ask()
  scene.doubts.clear(1)
  expect(scene.told).toEqual([1])
})

it('responds when another request is queued', () => {
  const scene = new Scene()
  scene.doubts.suspect(1)
  scene.ask()
  scene.requestWaits()
  expect(scene.told).toEqual([1])
  scene.elect(2)
  expect(scene.told).toEqual([1])
})

it('stops waiting when the client disconnects', () => {
  const scene = new Scene()
  scene.doubts.suspect(1)
  scene.ask()
  scene.closes()
  expect(scene.wishes).toBe(0)
})

it('waits only briefly after an inbound connection closes, unless the outbound one breaks too', () => {
  const scene = new Scene()
  scene.doubts.suspectBriefly(1)
  scene.ask()
  scene.clock.advance(SUSPECTED_LEADER_BRIEF_MS)
  expect(scene.told).toEqual([1])
  scene.doubts.suspectBriefly(1)
  scene.ask()
  scene.doubts.suspect(1)
  scene.doubts.suspectBriefly(1)
  scene.clock.advance(SUSPECTED_LEADER_MS - 1)
  expect(scene.told).toEqual([1])
  scene.elect(2)
  expect(scene.told).toEqual([1, 2])
})
