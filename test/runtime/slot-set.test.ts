import { expect, it } from 'vitest'
import { SlotSet } from '../../src/common/collections/slot-set.ts'

const [ann, bob, cid] = [{ name: 'ann' }, { name: 'bob' }, { name: 'cid' }]
const names = (seats: SlotSet<{ name: string }>): string[] => Array.from(seats, ({ name }) => name)

it('reuses a freed slot', () => {
  const seats = new SlotSet<{ name: string }>()
  const first = seats.add(ann)
  const second = seats.add(bob)
  seats.delete(first)
  expect(names(seats)).toEqual(['bob'])
  expect(seats.add(cid)).toBe(first)
  expect(names(seats)).toEqual(['cid', 'bob'])
  expect(seats.count).toBe(2)
  seats.delete(second)
  expect(seats.count).toBe(1)
})

it('lets a member occupy several slots', () => {
  const seats = new SlotSet<{ name: string }>()
  const once = seats.add(ann)
  seats.add(ann)
  seats.delete(once)
  expect(names(seats)).toEqual(['ann'])
})

it('rejects deleting a slot twice, because it may have been reused', () => {
  const seats = new SlotSet<{ name: string }>()
  const seat = seats.add(ann)
  seats.delete(seat)
  expect(() => seats.delete(seat)).toThrow('slot 0 is empty')
  expect(() => seats.delete(7)).toThrow('slot 7 is empty')
})

it('skips members deleted or appended during an iteration', () => {
  const seats = new SlotSet<{ name: string }>()
  seats.add(ann)
  const second = seats.add(bob)
  const seen: string[] = []
  for (const { name } of seats) {
    seen.push(name)
    if (name !== 'ann') continue
    seats.delete(second)
    seats.add(cid)
    seats.add(cid)
  }
  // The first new member took the freed slot, which the iteration had not reached yet.
  expect(seen).toEqual(['ann', 'cid'])
})
