/** Runs a CLI command against a simulated cluster and captures its output. */

import { runProgram } from '../../src/cli/program.ts'
import type { SimulatedCluster } from '../../src/embedded/start-simulation.ts'
import type { Clock } from '../../src/runtime/clock.ts'
import { nodePrivateFiles } from '../../src/runtime/node/files/private-files.ts'
import { quote, shellCommand } from '../../src/runtime/node/process/invocation.ts'
import type { Shell } from '../../src/runtime/shell.ts'
import type { Terminal } from '../../src/runtime/terminal.ts'

export interface CommandResult {
  readonly output: string
  /** Standard output before decoding. */
  readonly bytes: Buffer
  readonly errors: string
  readonly exitCode: number
}

async function* emptyInput(): AsyncGenerator<Buffer> {}

export async function* streamOf(...chunks: (string | Buffer)[]): AsyncGenerator<Buffer> {
  for (const chunk of chunks) yield Buffer.from(chunk)
}

/** `words` is split at spaces, unless it is a list. */
export function capturingTerminal(
  words: string | readonly string[],
  environment,
  overrides: Partial<Terminal> = {},
) {
  const written: Buffer[] = []
  const result = { errors: '', exitCode: 0 }
  const terminal: Terminal = {
    arguments: typeof words === 'string' ? words.split(' ') : words,
    environment,
    workingDirectory: '/',
    outputIsTerminal: false,
    errorIsTerminal: false,
    inputIsTerminal: false,
    columns: 80,
    write: async (text) => {
      written.push(Buffer.from(text))
    },
    writeError: (text) => {
      result.errors += text
    },
    readInput: () => emptyInput(),
    readFile: () => emptyInput(),
    onSignal() {},
    stayAlive() {},
    setExitCode: (code) => {
      result.exitCode = code
    },
    exit: (code) => {
      throw new Error(`The program called exit(${code})`)
    },
    ...overrides,
  }
  return {
    terminal,
    result(): CommandResult {
      const bytes = Buffer.concat(written)
      return { ...result, output: bytes.toString(), bytes }
    },
  }
}

/** `input` is standard input. */
export async function sluiceIn(
  world: SimulatedCluster,
  words: string | readonly string[],
  input: AsyncIterable<Buffer> = emptyInput(),
  overrides: Partial<Terminal> = {},
  readFile: (path: string) => Buffer | null = () => null,
  run: Shell['run'] = async () => 'no shell',
): Promise<CommandResult> {
  const environment = { SLUICE_BOOTSTRAP: world.nodes.map((id) => `node-${id}:9092`).join(',') }
  const { terminal, result } = capturingTerminal(words, environment, { readInput: () => input, ...overrides })
  const client = world.client().world
  // `advance` moves the cluster's wall clock further than a simulated client's.
  const clock: Clock = {
    wallMs: () => world.nowMs,
    monotonicMs: () => client.clock.monotonicMs(),
    schedule: (delayMs, callback) => client.clock.schedule(delayMs, callback),
    endOfTurn: (callback) => client.clock.endOfTurn(callback),
  }
  await world.settled(
    runProgram({
      terminal,
      world: { ...client, clock, readFile },
      startBroker: async () => {},
      recover: () => Promise.reject(new Error('no disk')),
      security: { files: nodePrivateFiles, shellCommand, quote },
      shell: { run, shellCommand: (words) => ['sluice', ...words].map(quote).join(' ') },
    }),
  )
  return result()
}

/** The commands that a message tells the user to run, without `sluice`. */
export function printedCommands(text: string): string[] {
  return [...text.matchAll(/^ {2}sluice (.+)$/gm)].map(([, words]) => words)
}

/** Standard error as a person would read it, for a command that ran with `-o json`. */
export function errorsAsText(errors: string): string {
  return errors.replace(/^\{"error":.*/m, (line) => `sluice: ${JSON.parse(line).error.message}`)
}
