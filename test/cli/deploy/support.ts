/** Runs `sluice init` and `sluice deploy` in this process, on real files. */
import { readFileSync } from 'node:fs'
import { runProgram } from '../../../src/cli/program.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { nodePrivateFiles } from '../../../src/runtime/node/files/private-files.ts'
import { quote } from '../../../src/runtime/node/process/invocation.ts'
import { nodeRandom } from '../../../src/runtime/node/random.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import type { Terminal } from '../../../src/runtime/terminal.ts'
import { type CommandResult, capturingTerminal } from '../simulated-terminal.ts'

export const read = (path: string): string => readFileSync(path, 'utf8')

/** For the commands that need no cluster. */
export async function offline(
  words: string | readonly string[],
  environment: Terminal['environment'] = {},
  overrides: Partial<Terminal> = {},
): Promise<CommandResult> {
  const { terminal, result } = capturingTerminal(words, environment, overrides)
  await runProgram({
    terminal,
    world: { clock: createNodeClock({ keepsAlive: false }), random: nodeRandom, readFile: readHostFile },
    security: {
      files: nodePrivateFiles,
      quote,
      shellCommand: (rest) => ['sluice', ...rest].map(quote).join(' '),
    },
  })
  return result()
}
