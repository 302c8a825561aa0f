/** The command line inside a simulated world: what a person would see of one command. */
import { runProgram } from '../../src/cli/program.ts'
import type { SimulatedCluster } from '../../src/embedded/start-simulation.ts'
import type { Terminal } from '../../src/runtime/terminal.ts'

export interface Seen {
  readonly output: string
  /** The same before it is taken for text. */
  readonly bytes: Buffer
  readonly errors: string
  readonly exitCode: number
}

async function* nothing(): AsyncGenerator<Buffer> {}

/** Runs `sluice` with these words; `input` is what stands on its standard input. */
export async function sluiceIn(
  world: SimulatedCluster,
  words: string,
  input: AsyncIterable<Buffer> = nothing(),
): Promise<Seen> {
  const written: Buffer[] = []
  const seen = { errors: '', exitCode: 0 }
  const terminal: Terminal = {
    arguments: words.split(' '),
    environment: { SLUICE_BOOTSTRAP: world.nodes.map((id) => `node-${id}:9092`).join(',') },
    workingDirectory: '/',
    outputIsTerminal: false,
    errorIsTerminal: false,
    inputIsTerminal: false,
    columns: 80,
    write: async (text) => {
      written.push(Buffer.from(text))
    },
    writeError: (text) => {
      seen.errors += text
    },
    readInput: () => input,
    readFile: () => nothing(),
    onSignal() {},
    stayAlive() {},
    setExitCode: (code) => {
      seen.exitCode = code
    },
    exit: (code) => {
      throw new Error(`the program ended itself with ${code}`)
    },
  }
  await world.settled(runProgram(terminal, world.client().world, async () => {}, () => Promise.reject(new Error('no disk'))))
  const bytes = Buffer.concat(written)
  return { ...seen, output: bytes.toString(), bytes }
}
