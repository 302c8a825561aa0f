import { expect, it, vi } from 'vitest'
import { freePort } from './free-port.ts'

const drawn = vi.hoisted(() => ({ ports: [] as number[] }))
vi.mock('node:crypto', async (original) => {
  const crypto = await original<typeof import('node:crypto')>()
  return {
    ...crypto,
    randomInt: (min: number, max: number) => drawn.ports.shift() ?? crypto.randomInt(min, max),
  }
})

it('does not reuse the port of a broker that is restarting', async () => {
  const port = await freePort()
  drawn.ports.push(port)
  expect(await freePort()).not.toBe(port)
  expect(drawn.ports).toEqual([])
})
