/** One signal gracefully stops a node that is still waiting for its quorum. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { spawnSluice } from '../support/sluice.ts'
import { freePort } from './support/free-port.ts'

const directory = mkdtempSync(join(tmpdir(), 'sluice-test-'))

afterEach(() => {
  rmSync(directory, { recursive: true, force: true })
})

it('shuts down gracefully', async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const quorum = ports.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join(',')
  const options = ['--node-id', '1', '--quorum', quorum, '--listen', '127.0.0.1:0', '--data-dir', directory]
  await using node = spawnSluice(['start', ...options])
  await node.printed('No connection to a quorum node')
  const { code, stderr } = await node.kill('SIGTERM')
  expect(code).toBe(0)
  expect(stderr).not.toContain('sluice:')
}, 30_000)
