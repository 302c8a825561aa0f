/** One signal gracefully stops a node that is still waiting for its quorum. */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { freePort } from './support/free-port.ts'

const SLUICE = resolve(import.meta.dirname, '../../bin/sluice.js')
const directory = mkdtempSync(join(tmpdir(), 'sluice-test-'))
let child: ChildProcess | null = null

afterEach(() => {
  child?.kill('SIGKILL')
  rmSync(directory, { recursive: true, force: true })
})

it('shuts down gracefully', async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const quorum = ports.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join(',')
  const options = ['--node-id', '1', '--quorum', quorum, '--listen', '127.0.0.1:0', '--data-dir', directory]
  const started = spawn(process.execPath, [SLUICE, 'start', ...options], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  child = started
  let reported = ''
  const looksForOthers = new Promise<void>((resolve) => {
    started.stderr.on('data', (chunk: Buffer) => {
      reported += chunk.toString()
      if (reported.includes('No connection to a quorum node')) resolve()
    })
  })
  const ended = new Promise<number | null>((resolve) => started.once('close', resolve))
  await Promise.race([looksForOthers, ended])
  started.kill('SIGTERM')
  expect(await ended).toBe(0)
  expect(reported).not.toContain('sluice:')
}, 30_000)
