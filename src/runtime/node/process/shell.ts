/** `Shell` on `node:child_process`. */
import { spawn } from 'node:child_process'
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Shell } from '../../shell.ts'
import { shellCommand } from './invocation.ts'

const RELAY_POLL_MS = 100

function runHere(commandLine: string): Promise<string | null> {
  return new Promise((resolve) => {
    const child = spawn(commandLine, { shell: true, stdio: ['inherit', process.stderr, 'inherit'] })
    child.on('error', (error) => resolve(error.message))
    child.on('exit', (code, signal) => resolve(code === 0 ? null : (signal ?? `exit code ${code}`)))
  })
}

/**
 * In the image, this program has neither Docker nor ssh. The script that `sluice init` writes runs one command at a time for it on
 * the host. They use files, because pipes and sockets do not cross the mounts of every Docker engine.
 */
async function runOnHost(relay: string, commandLine: string): Promise<string | null> {
  writeFileSync(`${relay}/output`, '')
  writeFileSync(`${relay}/draft`, `${commandLine}\n`)
  renameSync(`${relay}/draft`, `${relay}/command`)

  // The output passes through this process, because Docker has put the host's terminal into raw mode.
  let printedBytes = 0
  for (let hasEnded = false; !hasEnded;) {
    await sleep(RELAY_POLL_MS)
    if (!existsSync(relay)) return 'the end of the script that runs commands on the host'
    hasEnded = existsSync(`${relay}/status`)
    const output = readFileSync(`${relay}/output`)
    process.stderr.write(output.subarray(printedBytes))
    printedBytes = output.length
  }

  const code = readFileSync(`${relay}/status`, 'utf8').trim()
  rmSync(`${relay}/status`)
  return code === '0' ? null : `exit code ${code}`
}

export const nodeShell: Shell = {
  shellCommand,
  run(commandLine) {
    const relay = process.env.SLUICE_SHELL_RELAY
    return relay ? runOnHost(relay, commandLine) : runHere(commandLine)
  },
}
