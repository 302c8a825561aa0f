/** The limit on open files and sockets of this process. */
import childProcess from 'node:child_process'
import fs from 'node:fs'

const UNKNOWN_LIMIT = 1_024
/** Stands for "unlimited". Node.js raises its own soft limit no further. */
const HIGHEST_LIMIT = 2 ** 20

let cached: number | null = null

export function descriptorsMax(): number {
  cached ??= readLimit(fromProc) ?? readLimit(fromShell) ?? UNKNOWN_LIMIT
  return cached
}

function fromProc(): string | undefined {
  return /^Max open files\s+(\S+)/m.exec(fs.readFileSync('/proc/self/limits', 'utf8'))?.[1]
}

/** For systems without /proc, such as macOS. The shell inherits this process's limit. */
function fromShell(): string {
  return childProcess.execFileSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'utf8', stdio: 'pipe' }).trim()
}

function readLimit(source: () => string | undefined): number | null {
  try {
    const text = source()
    if (text === 'unlimited') return HIGHEST_LIMIT
    return Number(text) > 0 ? Number(text) : null
  } catch {
    return null
  }
}
