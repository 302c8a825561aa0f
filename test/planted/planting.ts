/** Plants one-line bugs in a copy of the checkout. */
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const ROOT = resolve(import.meta.dirname, '../..')

export function copyCheckout(parts: readonly string[], copy: string): void {
  for (const part of parts) cpSync(join(ROOT, part), join(copy, part), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'))
}

/** Returns a function that removes the bug again. */
export function plantBug({ name, file, from, to }, copy: string): () => void {
  const path = join(copy, file)
  const text = readFileSync(path, 'utf8')
  if (text.split(from).length !== 2)
    throw new Error(`${name}: the text to replace must occur exactly once in ${file}`)
  writeFileSync(
    path,
    text.replace(from, () => to),
  )
  return () => writeFileSync(path, text)
}

/** The lists beside this file. Each bug names the tests that must catch it. */
export async function loadBugs() {
  const names = readdirSync(import.meta.dirname).filter(
    (name) => !/^(main|planting|.*\.test)\.ts$/.test(name),
  )
  const lists = await Promise.all(names.map((name) => import(join(import.meta.dirname, name))))
  return lists.flatMap(({ bugs }) => bugs)
}
