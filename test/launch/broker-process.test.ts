import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { startBrokerProcess } from '../../src/launch/broker-process.ts'
import { LocalServices } from '../../src/launch/local-services.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import type { Signal, Terminal } from '../../src/runtime/terminal.ts'

async function* nothing(): AsyncGenerator<Buffer> {}

/** Starts a broker in this process, with a fake terminal for signals and the exit code. */
async function startBroker(dataDirectory: string, overridden: Partial<Terminal> = {}) {
  const onSignal = new Map<Signal, () => void>()
  const exitCodes: number[] = []
  const hasEnded = Promise.withResolvers<void>()
  const terminal: Terminal = {
    arguments: [],
    environment: {},
    workingDirectory: dataDirectory,
    outputIsTerminal: false,
    errorIsTerminal: false,
    inputIsTerminal: false,
    columns: 80,
    write: async () => {},
    writeError() {},
    readInput: nothing,
    readFile: nothing,
    onSignal: (signal, callback) => void onSignal.set(signal, callback),
    stayAlive() {},
    setExitCode() {},
    exit: (code) => {
      exitCodes.push(code)
      hasEnded.resolve()
      return undefined as never
    },
    ...overridden,
  }
  const overrides = [
    ['listeners', 'PLAINTEXT://127.0.0.1:0'],
    ['log.dirs', dataDirectory],
    ['log.level', 'silent'],
  ] as const
  await startBrokerProcess(terminal, { configFiles: [], overrides }, new LocalServices(terminal, null, []))
  return { signal: (signal: Signal) => onSignal.get(signal)?.(), exitCodes, hasEnded: hasEnded.promise }
}

let folder: ReturnType<typeof temporaryDirectory>
beforeEach(() => {
  folder = temporaryDirectory('sluice-process-')
})
afterEach(() => {
  vi.restoreAllMocks()
  folder.remove()
})

it('shuts down gracefully when both the terminal and the parent process deliver one Ctrl-C', async () => {
  const broker = await startBroker(folder.path)
  broker.signal('SIGINT')
  broker.signal('SIGTERM')
  await broker.hasEnded
  expect(broker.exitCodes).toEqual([0])
})

it('shuts down gracefully when its supervisor repeats a Ctrl-C late', async () => {
  const environment = { SLUICE_SUPERVISED: 'true' }
  const broker = await startBroker(folder.path, { environment, readInput: () => new PassThrough() })
  broker.signal('SIGINT')
  const now = performance.now.bind(performance)
  vi.spyOn(performance, 'now').mockImplementation(() => now() + 1_000)
  broker.signal('SIGTERM')
  await broker.hasEnded
  expect(broker.exitCodes).toEqual([0])
})

it('exits immediately on a later second signal', async () => {
  const broker = await startBroker(folder.path)
  broker.signal('SIGINT')
  const now = performance.now.bind(performance)
  vi.spyOn(performance, 'now').mockImplementation(() => now() + 1_000)
  broker.signal('SIGINT')
  expect(broker.exitCodes).toEqual([130])
  await vi.waitFor(() => expect(broker.exitCodes).toEqual([130, 0]))
})
