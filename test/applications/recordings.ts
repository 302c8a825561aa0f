/** Kafka's outcomes, in one file per client and one line per program. */
import { hash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Client, Outcome, Program } from './program.ts'

type Line = [name: string, digest: string, outcome: Outcome]

function fileOf(client: Client): string {
  return join(import.meta.dirname, 'recorded', `${client}.jsonl`)
}

function digestOf(program: Program): string {
  return hash('sha1', JSON.stringify(program)).slice(0, 8)
}

function readLines(client: Client): Line[] {
  const text = existsSync(fileOf(client)) ? readFileSync(fileOf(client), 'utf8') : ''
  return text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
}

/** Returns null if the program was never recorded, or has changed since. */
export function readRecording(program: Program): Outcome | null {
  const [, digest, outcome] = readLines(program.client).find(([name]) => name === program.name) ?? []
  return digest === digestOf(program) ? outcome : null
}

export function writeRecording(program: Program, outcome: Outcome): void {
  const others = readLines(program.client).filter(([name]) => name !== program.name)
  const lines: Line[] = [...others, [program.name, digestOf(program), outcome]]
  lines.sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
  writeFileSync(fileOf(program.client), lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
}
