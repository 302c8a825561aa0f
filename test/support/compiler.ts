/** Type-checks sample programs with the project's compiler options. */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { type Outcome, tryExecuteSync } from './processes.ts'

const ROOT = resolve(import.meta.dirname, '../..')

/** Each source becomes the file `NAME.mts`. */
export function checkTypes(sources: Readonly<Record<string, string>>, options = {}): Outcome {
  const { path, remove } = temporaryDirectory('sluice-types-')
  for (const [name, source] of Object.entries(sources)) writeFileSync(join(path, `${name}.mts`), source)
  const compilerOptions = { typeRoots: [join(ROOT, 'node_modules/@types')], ...options }
  const config = { extends: join(ROOT, 'tsconfig.json'), compilerOptions, include: ['*.mts'] }
  writeFileSync(join(path, 'tsconfig.json'), JSON.stringify(config))

  const outcome = tryExecuteSync([process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc')], {
    cwd: path,
  })
  remove()
  return outcome
}
