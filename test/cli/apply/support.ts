/** Runs `sluice apply` on the text of a file. */
import { errorsAsText, sluiceIn, streamOf } from '../simulated-terminal.ts'

export const AUTHORIZER = {
  'authorizer.class.name': 'StandardAuthorizer',
  'super.users': 'User:ANONYMOUS;User:root',
}

export const PASSWORD = `\${env:SECRET}`

export const SHOP = `topics:
  - name: orders
    partitions: 3
    configs:
      retention.ms: 7d
      cleanup.policy: [compact, delete]
users:
  - name: zoë
    password: ${PASSWORD}
acls:
  - principal: zoë
    topic: orders
    group: billing
    roles: [consumer]
quotas:
  - user: zoë
    produce: 10MB
...
`

export async function applyIn(world, file: string | Buffer, flags = '', overrides = {}) {
  const environment = { SLUICE_BOOTSTRAP: 'node-1:9092', SECRET: 'hunter2' }
  const terminal = { environment, readFile: () => streamOf(file), ...overrides }
  const result = await sluiceIn(world, `apply -f c.yaml ${flags}`.trim(), streamOf(), terminal)
  return { ...result, errors: errorsAsText(result.errors) }
}

/** The rows of a plan that has no mistakes, as lines. */
export async function planIn(world, file: string | Buffer, flags = ''): Promise<string[]> {
  return rowsOf(await applyIn(world, file, `-o json ${flags}`))
}

export async function exportOf(world, words = ''): Promise<string> {
  const { output, errors, exitCode } = await sluiceIn(world, `export ${words}`.trim())
  if (exitCode !== 0) throw new Error(errors)
  return output
}

/** The parts of a terminal that read these files, by path. An `Error` cannot be read, and a path with a final slash is a directory. */
export function fileTree(files: Record<string, string | Error>) {
  return {
    readFile(path: string) {
      const content = files[path.replace(/^\.\//, '')] ?? new Error('no such file')
      if (content instanceof Error) throw content
      return streamOf(content)
    },
    listDirectory(path: string) {
      const prefix = path.replace(/\/?$/, '/')
      if (files[prefix] instanceof Error) throw files[prefix]
      const inside = Object.keys(files).filter((name) => name.startsWith(prefix))
      const names = inside.map((name) => name.slice(prefix.length).split('/')[0])
      return inside.length === 0 ? null : [...new Set(names)].filter(Boolean)
    },
  }
}

export function rowsOf({ output, errors, exitCode }): string[] {
  if (exitCode !== 0) throw new Error(errors)
  return JSON.parse(output).map(({ action, kind, name, detail }) => `${action} ${kind} ${name}: ${detail}`)
}
