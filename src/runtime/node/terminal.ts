/** `Terminal` on this process's arguments, streams and signals. */
import { createReadStream } from 'node:fs'
import type { Terminal } from '../terminal.ts'

const BROKEN_PIPE_EXIT_CODE = 0
const STAY_ALIVE_MS = 60_000

function write(text: string | Buffer): Promise<void> {
  return new Promise((resolve) => {
    process.stdout.write(text, () => resolve())
  })
}

async function readSecret(prompt: string): Promise<string> {
  const { createInterface } = await import('node:readline')
  // Without an output stream, readline edits the line in raw mode and echoes nothing.
  const lines = createInterface({ input: process.stdin, terminal: true })
  process.stderr.write(prompt)
  try {
    return await new Promise((resolve, reject) => {
      lines.once('line', resolve).once('close', () => reject(new Error('cancelled')))
    })
  } finally {
    lines.close()
    process.stderr.write('\n')
  }
}

export function createNodeTerminal(): Terminal {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // As in `sluice consume | head`, which is not an error.
    if (error.code === 'EPIPE') process.exit(BROKEN_PIPE_EXIT_CODE)
    throw error
  })
  return {
    arguments: process.argv.slice(2),
    environment: process.env,
    workingDirectory: process.cwd(),
    outputIsTerminal: process.stdout.isTTY === true,
    errorIsTerminal: process.stderr.isTTY === true,
    inputIsTerminal: process.stdin.isTTY === true,
    columns: process.stdout.columns ?? 80,
    write,
    writeError: (text) => {
      process.stderr.write(text)
    },
    readInput: () => process.stdin as AsyncIterable<Buffer>,
    ...(process.stdin.isTTY && { readSecret }),
    readFile: (path) => createReadStream(path) as AsyncIterable<Buffer>,
    onSignal: (signal, callback) => {
      process.on(signal, callback)
    },
    stayAlive: () => {
      setInterval(() => {}, STAY_ALIVE_MS)
    },
    setExitCode: (code) => {
      process.exitCode = code
    },
    exit: (code) => process.exit(code),
  }
}
