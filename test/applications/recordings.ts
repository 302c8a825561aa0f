/** Kafka's outcomes, in one file per kind and one line per program. */
import { hash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type AnyOutcome, type AnyProgram, type Kind, kindOf } from './programs.ts'

type Line = [name: string, digest: string, outcome: AnyOutcome]

function fileOf(kind: Kind): string {
  return join(import.meta.dirname, 'recorded', `${kind}.jsonl`)
}

function digestOf(program: AnyProgram): string {
  return hash('sha1', JSON.stringify(program)).slice(0, 8)
}

function readLines(kind: Kind): Line[] {
  const text = existsSync(fileOf(kind)) ? readFileSync(fileOf(kind), 'utf8') : ''
  return text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
}

/** Returns null if the program was never recorded, or has changed since. */
export function readRecording(program: AnyProgram): AnyOutcome | null {
  const [, digest, outcome] = readLines(kindOf(program)).find(([name]) => name === program.name) ?? []
  return digest === digestOf(program) ? outcome : null
}

export function writeRecording(program: AnyProgram, outcome: AnyOutcome): void {
  const others = readLines(kindOf(program)).filter(([name]) => name !== program.name)
  const lines: Line[] = [...others, [program.name, digestOf(program), outcome]]
  lines.sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
  writeFileSync(fileOf(kindOf(program)), lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
}
