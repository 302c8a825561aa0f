import { expect, it } from 'vitest'
import { Seats } from '../../src/runtime/seats.ts'

const [ann, bob, cid] = [{ name: 'ann' }, { name: 'bob' }, { name: 'cid' }]
const names = (seats: Seats<{ name: string }>): string[] => Array.from(seats, ({ name }) => name)

it('reuses a freed slot', () => {
  const seats = new Seats<{ name: string }>()
  const first = seats.take(ann)
  const second = seats.take(bob)
  seats.leave(first)
  expect(names(seats)).toEqual(['bob'])
  expect(seats.take(cid)).toBe(first)
  expect(names(seats)).toEqual(['cid', 'bob'])
  expect(seats.count).toBe(2)
  seats.leave(second)
  expect(seats.count).toBe(1)
})

it('lets a member occupy several slots', () => {
  const seats = new Seats<{ name: string }>()
  const once = seats.take(ann)
  seats.take(ann)
  seats.leave(once)
  expect(names(seats)).toEqual(['ann'])
})

it('rejects deleting a slot twice, because it may have been reused', () => {
  const seats = new Seats<{ name: string }>()
  const seat = seats.take(ann)
  seats.leave(seat)
  expect(() => seats.leave(seat)).toThrow('slot 0 is empty')
  expect(() => seats.leave(7)).toThrow('slot 7 is empty')
})

it('skips members deleted or appended during an iteration', () => {
  const seats = new Seats<{ name: string }>()
  seats.take(ann)
  const second = seats.take(bob)
  const seen: string[] = []
  for (const { name } of seats) {
    seen.push(name)
    if (name !== 'ann') continue
    seats.leave(second)
    seats.take(cid)
    seats.take(cid)
  }
  // The first new member took the freed slot, which the iteration had not reached yet.
  expect(seen).toEqual(['ann', 'cid'])
})
