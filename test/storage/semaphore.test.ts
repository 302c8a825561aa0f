import { expect, it } from 'vitest'
import { Semaphore } from '../../src/storage/semaphore.ts'

it('starts waiters in the order of their arrival, and frees the slot after the last', () => {
  const semaphore = new Semaphore(1)
  const started: number[] = []
  const acquire = (id: number): void => semaphore.acquire(() => started.push(id))
  for (const id of [0, 1, 2]) acquire(id)
  semaphore.release()
  for (const id of [3, 4]) acquire(id)
  expect(started).toEqual([0, 1])
  for (let i = 0; i < 4; i++) semaphore.release()
  acquire(5)
  expect(started).toEqual([0, 1, 2, 3, 4, 5])
})
