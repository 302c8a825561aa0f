/** `sluice cluster restart` with a real shell and real nodes: one with two brokers, an ordinary one, and a dedicated controller. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { freePortWith } from '../cluster/support/free-port.ts'
import { type Launched, launch, tryExecute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'
import { until } from '../support/wait.ts'
import { errorsAsText } from './simulated-terminal.ts'

const IDS = [1, 2, 3]
const directory = testDirectory(afterAll)
const running = new Map<number, Launched>()
const starts: number[] = []
let port: number
let isOver = false

/** Starts the node again whenever it exits, as systemd does. */
function supervise(id: number): void {
  const quorum = IDS.map((voter) => `${voter}@127.0.0.1:${port + 3 + voter}`).join()
  const own = {
    1: `--listen 127.0.0.1:${port} --brokers 2`,
    2: `--listen 127.0.0.1:${port + 2}`,
    3: '--roles controller',
  }[id]
  const node = launch(sluiceCommand(`start --node-id ${id} --quorum ${quorum} --data-dir ${id} ${own}`), {
    cwd: directory,
  })
  writeFileSync(join(directory, `${id}.pid`), `${node.child.pid}`)
  running.set(id, node)
  starts.push(id)
  void node.exited.then(() => isOver || supervise(id))
}

const sluice = (words) => sluiceCommand(words, `127.0.0.1:${port}`)
const restart = (run, ...flags) => sluice(['cluster', 'restart', '--run', run, ...flags])

beforeAll(async () => {
  port = await freePortWith([0, 1, 2, 4, 5, 6])
  for (const id of IDS) supervise(id)
  await until('all brokers are up', 120_000, async () => {
    const { code, stdout } = await tryExecute(sluice('cluster health'))
    return code === 0 && stdout.includes('1001') && /\s2\s+broker/.test(stdout)
  })
  const created = await tryExecute(sluice('topic create orders -p 6 -r 2 -c min.insync.replicas=1'))
  expect(created.code, created.output).toBe(0)
}, 150_000)

afterAll(async () => {
  isOver = true
  await Promise.all([...running.values()].map((node) => node.kill('SIGTERM')))
})

it('restarts every node once, across a Ctrl-C and the command that continues', async () => {
  starts.length = 0
  // The second command hangs before it stops its node, but only in the first run.
  // One process prints and waits, because a `sleep` that the shell is just starting would miss the signal.
  const hang = `'${process.execPath}' -e 'console.log("hanging"); setTimeout(() => {}, 600_000)'`
  const run = `echo "it's {id} on {host}"; if [ -e first ] && mkdir second; then ${hang}; fi; touch first; kill $(cat {id}.pid)`
  // The advised command is for the user's directory, which npm passes in INIT_CWD.
  const env = { ...process.env, INIT_CWD: directory }
  await using first = launch(restart(run, '-o', 'jsonl'), { cwd: directory, env, detached: true })
  await first.printed(/^hanging$/m)
  const interrupted = await first.kill('SIGINT')
  expect(interrupted.code, interrupted.output).toBe(130)
  expect(interrupted.stderr).toMatch(/^it's \d on 127.0.0.1$/m)
  expect(starts).toHaveLength(1)

  const [, advised] = /To continue .*\n {2}(.*)/.exec(errorsAsText(interrupted.stderr))
  const resumed = await tryExecute(['sh', '-c', advised], { cwd: directory })
  expect(resumed.code, resumed.output).toBe(0)
  const reported = (interrupted.stdout + resumed.stdout)
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(reported.map(({ node }) => node)).toEqual(starts)
  expect(reported.flatMap(({ nodeIds }) => nodeIds).sort((a, b) => a - b)).toEqual([1, 2, 3, 1_001])
  expect((await tryExecute(sluice('cluster health'))).stdout).toMatch(/^Healthy/)
}, 240_000)

it.each([
  [2, 'true', 'the node kept running'],
  [3, 'true', 'the node kept running'],
  [2, 'exit 7', 'its command failed with exit code 7'],
])('does not report node %i as restarted by `%s`', async (id, run, reason) => {
  expect(await tryExecute(restart(run, '--only', `${id}`, '--timeout', '2s'))).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining(reason),
  })
})
