/** Short runs of the leader moves script. It gets a process of its own, because kafkajs has other defaults under NODE_ENV=test. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { tryExecute } from '../support/processes.ts'

const SCRIPT = join(import.meta.dirname, 'scenarios/leader-moves.ts')
/** Few enough to leave a core to the other tests. */
const PRODUCERS = '^(keys|no-keys|idempotent|transactional|wakes-.*)$'

function run(options: string): Promise<string> {
  const { NODE_ENV: _, ...env } = process.env
  return tryExecute([process.execPath, SCRIPT, ...options.split(' ')], { env }).then(({ output }) => output)
}

test.each(['--network secure --restarts 3 --moves 4', '--network proxy --restarts 3 --moves 0'])(
  'stock kafkajs loses and repeats nothing with %s',
  { timeout: 300_000 },
  async (options) => {
    expect(await run(`${options} --only ${PRODUCERS}`)).toContain('OK: no acknowledged record was lost')
  },
)
