/** `Processes` on `node:child_process`. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Processes } from '../../processes.ts'

export const nodeProcesses: Processes = {
  start(programArguments, listener, environment) {
    const [, program = ''] = process.argv
    const child = spawn(process.execPath, [...process.execArgv, program, ...programArguments], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: { ...process.env, ...environment, SLUICE_SUPERVISED: 'true' },
    })
    createInterface({ input: child.stdout }).on('line', (line) => listener.onLine(line))
    let spawnError: string | undefined
    child.on('error', (error) => {
      spawnError = error.message
    })
    child.on('close', (code, signal) =>
      listener.onExit(code === 0, spawnError ?? signal ?? `exit code ${code}`),
    )
    return { signal: (signal) => void child.kill(signal) }
  },
}
