/** `watchdog.timeout.ms` with real processes, which SIGSTOP freezes. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { freePort } from '../cluster/support/free-port.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { spawnSluice } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'
import { until } from '../support/wait.ts'

vi.setConfig({ testTimeout: 180_000 })

const WAIT_MS = 60_000
const TIMEOUT_MS = 5_000
const LAST_RUN = /The last run was killed.*watchdog\.timeout\.ms \(5000\)/

async function start(directory: string, timeoutMs = TIMEOUT_MS) {
  const flags = [
    '--listen',
    '127.0.0.1:0',
    '--data-dir',
    directory,
    '--set',
    `watchdog.timeout.ms=${timeoutMs}`,
  ]
  const node = spawnSluice(['start', ...flags])
  onTestFinished(() => void node.child.kill('SIGKILL'))
  await node.printed(/listening on/, WAIT_MS)
  return node
}

const untilArmed = (directory: string) =>
  until('the watchdog', WAIT_MS, () => existsSync(join(directory, '.watchdog')))

describe.skipIf(!hasPrerequisite('Linux', process.platform === 'linux'))('the watchdog', () => {
  it('kills a node that has stood still for the timeout, and the next start reports that once', async () => {
    const directory = testDirectory()
    const node = await start(directory)
    await untilArmed(directory)
    const armedMs = performance.now()
    await until(
      'more than a timeout of serving',
      WAIT_MS,
      () => performance.now() - armedMs > TIMEOUT_MS + 1_000,
    )
    expect(node.isRunning()).toBe(true)

    const frozenMs = performance.now()
    node.child.kill('SIGSTOP')
    await until('the kill', WAIT_MS, () => !node.isRunning())
    expect(node.child.signalCode).toBe('SIGKILL')
    // A busy machine may have kept the node from running just before the freeze.
    expect(performance.now() - frozenMs).toBeGreaterThan(TIMEOUT_MS / 2)

    const next = await start(directory)
    expect(next.output()).toMatch(LAST_RUN)
    expect((await next.kill('SIGTERM')).code).toBe(0)
    expect((await start(directory)).output()).not.toMatch(LAST_RUN)
  })

  it('does not count the start, however long that takes', async () => {
    const directory = testDirectory()
    const flags = ['--listen', '127.0.0.1:0', '--data-dir', directory, '--set', 'watchdog.timeout.ms=1']
    // The other voters never start, so this node waits for its quorum.
    const voters = await Promise.all([1, 2, 3].map(async (id) => `${id}@127.0.0.1:${await freePort()}`))
    const node = spawnSluice(['start', ...flags, '--node-id', '1', '--quorum', voters.join()])
    onTestFinished(() => void node.child.kill('SIGKILL'))
    await node.printed(/Loaded 0 logs/, WAIT_MS)

    const frozenMs = performance.now()
    node.child.kill('SIGSTOP')
    await until('several timeouts', WAIT_MS, () => performance.now() - frozenMs > 2_000)
    expect(node.isRunning()).toBe(true)
  })

  it('says why it cannot run', async () => {
    vi.stubEnv('NODE_OPTIONS', '--no-experimental-ffi')
    onTestFinished(() => void vi.unstubAllEnvs())
    const node = await start(testDirectory())
    await expect
      .poll(node.output, { timeout: WAIT_MS })
      .toMatch(/watchdog.timeout.ms has no effect: .*node:ffi/)
  })
})
