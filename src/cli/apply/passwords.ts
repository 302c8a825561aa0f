/** A cluster file holds no password, only a placeholder of one of Kafka's config providers. */
import { ConfigProvider, type Placeholder, placeholdersIn } from '../../common/config/config-providers.ts'
import { messageOf } from '../../common/errors.ts'
import { loadRe2 } from '../../common/packages.ts'
import { passwordLine } from '../access/user.ts'
import type { CliContext } from '../context.ts'
import type { FileValue } from './file-value.ts'

const PROVIDER_CLASSES = new Map([
  ['env', 'EnvVarConfigProvider'],
  ['file', 'FileConfigProvider'],
  ['directory', 'DirectoryConfigProvider'],
])

function lookUp(placeholder: Placeholder, { terminal, world }: CliContext): string {
  const readFile = (path: string): Buffer | null => world.readFile?.(path) ?? null
  const provider = new ConfigProvider(
    (option) => (option === 'class' ? PROVIDER_CLASSES.get(placeholder.provider) : undefined),
    {
      environment: terminal.environment,
      exists: (path) => readFile(path) !== null,
      // A provider uses these two only for its allowlists, and these providers have none.
      realPath: (path) => path,
      compileRe2: (pattern) => loadRe2().RE2JS.compile(pattern),
    },
  )
  const lookup = provider.lookUp(placeholder)
  if (typeof lookup === 'string') return lookup

  const content = readFile(lookup.file)
  if (content === null) throw new Error(`${lookup.file} does not exist`)
  if (provider.type === 'DirectoryConfigProvider') return passwordLine(content, lookup.file)
  return lookup.valueIn(content)
}

/** Returns a function that looks the password up, so that a run which sets no password needs no access to it. */
export function readPassword(value: FileValue, context: CliContext): () => string {
  const text = value.text()
  const placeholder = placeholdersIn(text).find((found) => found.text === text)
  if (placeholder === undefined || !PROVIDER_CLASSES.has(placeholder.provider))
    return value.fail(
      `a password must not be in the file; write \${env:VARIABLE}, \${file:PATH:KEY} or \${directory:PATH:FILE}`,
    )

  return () => {
    try {
      const password = lookUp(placeholder, context)
      if (password === '') throw new Error('it is empty')
      return password
    } catch (error) {
      return value.fail(`cannot read the password: ${messageOf(error)}`)
    }
  }
}
