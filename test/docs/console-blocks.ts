/** Runs the `console` blocks of a page, and compares their output. `…` in the documented output stands for any text. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect } from 'vitest'
import { execute } from '../support/processes.ts'
import { outputPattern } from './page-follower.ts'

/** `addresses` maps each documented `host:port` to the real one. Resolves to the number of commands. */
export async function runConsoleBlocks(page: string, addresses: Record<string, string>): Promise<number> {
  const markdown = Object.entries(addresses).reduce(
    (text, [documented, real]) => text.replaceAll(documented, real),
    readFileSync(resolve(import.meta.dirname, '../../docs', page), 'utf8'),
  )
  const blocks = [...markdown.matchAll(/```console\n(.*?)```/gs)].map(([, code]) => code)
  const steps = blocks.join('').split(/^\$ /m).slice(1)
  for (const step of steps) {
    const [, command, documented] = /^(.*?[^\\])\n(.*)$/s.exec(step)
    const stdout = await execute(['sh', '-c', command], { env: { ...process.env, no_proxy: '*' } })
    expect(stdout.trim(), command).toMatch(outputPattern(documented))
  }
  return steps.length
}
