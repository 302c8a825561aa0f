/** Finds the repository's files for the tests of the manual. It needs no git, so it also works in an exported copy. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'

export const ROOT = resolve(import.meta.dirname, '../..')

const SOURCE_DIRECTORIES = /^(\.ci|bench|bin|deploy|docs|examples|monitoring|src|test|tools)$/

function filesIn(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name)
    if (entry.isFile()) return [relative(ROOT, path)]
    const isSource = directory === ROOT ? SOURCE_DIRECTORIES.test(entry.name) : entry.name !== 'node_modules'
    return entry.isDirectory() && isSource ? filesIn(path) : []
  })
}

/** Relative to the root. */
export const FILES = filesIn(ROOT)
export const PAGES = FILES.filter((file) => file.endsWith('.md'))

export const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')
