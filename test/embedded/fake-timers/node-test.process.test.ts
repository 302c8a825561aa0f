/** The built package under the mock timers of node:test. */
import { expect, it } from 'vitest'
import { execute } from '../../support/processes.ts'

const PRELUDE = `const { mock } = require('node:test')
const scenarios = require('./scenarios.cjs')
const load = () => ({ ...require('kafkajs'), ...require('sluice/testing'), ...require('sluice/client') })
const install = () => mock.timers.enable()`

async function run(body: string): Promise<string[]> {
  const program = `${PRELUDE}\nasync function main() { ${body}\nconsole.log('done') }\nmain()`
  const options = { cwd: import.meta.dirname, timeout: 50_000 }
  return (await execute([process.execPath, '-e', program], options)).trim().split('\n')
}

it('works with timers that are mocked before or after the start', async () => {
  const lines = await run(`const library = load()
    for (const scenario of Object.values(scenarios)) {
      install()
      await scenario(library, () => {})
      mock.timers.reset()
      await scenario(library, install)
      mock.timers.reset()
    }`)
  expect(lines).toEqual(['done'])
})

it('refuses to start while timers from before the import are mocked', async () => {
  const lines = await run(`install()
    const library = load()
    for (const start of [library.startCluster, library.startSimulation])
      await start().catch((error) => console.log(error.message))
    mock.timers.reset()
    await scenarios.securedCluster(library, install)`)
  const refusal = expect.stringContaining('before you call mock.timers.enable()')
  expect(lines).toEqual([refusal, refusal, 'done'])
})

it('refuses a fake nextTick only where it would hang', async () => {
  const lines = await run(`const { startCluster } = load()
    const real = process.nextTick
    const attempt = async (fake, call) => {
      process.nextTick = Object.assign(fake, { clock: { _nextTick: real } })
      const outcome = await call().then(() => 'works', (error) => error.message.split(' needs the real ')[0])
      process.nextTick = real
      console.log(outcome)
    }
    const asInJest = (...call) => real(...call)
    await attempt(() => {}, startCluster)
    await attempt(asInJest, async () => (await startCluster()).close())
    await attempt(asInJest, () => startCluster({ registry: true }))
    const cluster = await startCluster({ registry: true })
    await attempt(asInJest, () => cluster.close())
    await cluster.close()`)
  expect(lines).toEqual(['startCluster', 'works', 'The registry', 'Closing the registry', 'done'])
})
