/** Vitest's fake timers, which come from the same library as Jest's. They are already installed during the import. */
import { createRequire } from 'node:module'
import { Kafka } from 'kafkajs'
import { afterEach, describe, it, vi } from 'vitest'

const scenarios = createRequire(import.meta.url)('./scenarios.cjs')
const install = () => vi.useFakeTimers({ now: new Date('2020-01-01') })

install()
const library = {
  Kafka,
  ...(await import('../../../src/embedded/testing.ts')),
  ...(await import('../../../src/client/index.ts')),
}
vi.useRealTimers()

afterEach(() => vi.useRealTimers())

describe.each(Object.entries(scenarios))('%s', (_, scenario) => {
  it('works with fake timers from before the start', () => {
    install()
    return scenario(library, () => {})
  })

  it('works with fake timers from after the start', () => scenario(library, install))
})
