/** Enforces the architecture: allowed imports, size limits, and the calls that only `src/runtime/node` may make. */
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { countCodeLines, longFunctions } from './tidy/functions.ts'

const ROOT = resolve(import.meta.dirname, '..')
const FILE_LINES_MAX = 500
const FUNCTION_LINES_MAX = 70
const FOLDER_FILES_MAX = 25
const CLIENT_INTERNALS_MAX = 176

/** Folders that list many files of one kind, and are exempt from `FOLDER_FILES_MAX`. */
const LIST_FOLDERS = ['src/protocol/messages', 'src/broker/handlers']

/** The other modules that each module may import, beside `common`, which all may. `main` stands for `src/main.ts`. */
const MAY_IMPORT: Record<string, readonly string[]> = {
  common: [],
  runtime: [],
  protocol: [],
  storage: ['protocol', 'runtime'],
  security: ['protocol', 'runtime'],
  client: ['security', 'protocol', 'runtime'],
  kafkajs: ['client'],
  coordination: ['protocol'],
  broker: ['client', 'security', 'coordination', 'storage', 'protocol', 'runtime'],
  simulation: ['broker', 'client', 'security', 'coordination', 'storage', 'protocol', 'runtime'],
  embedded: [
    'services',
    'simulation',
    'broker',
    'client',
    'security',
    'coordination',
    'storage',
    'protocol',
    'runtime',
  ],
  serde: ['runtime'],
  streams: ['serde', 'client', 'protocol', 'runtime'],
  formats: ['client'],
  'admin-tools': ['formats', 'serde', 'client', 'coordination', 'protocol', 'runtime'],
  services: ['admin-tools', 'formats', 'streams', 'serde', 'client', 'security', 'protocol', 'runtime'],
  cli: [
    'admin-tools',
    'formats',
    'streams',
    'serde',
    'client',
    'security',
    'coordination',
    'protocol',
    'runtime',
  ],
  launch: ['services', 'broker', 'cli', 'security', 'runtime'],
  main: ['launch', 'services', 'broker', 'cli', 'runtime'],
}

/** The other folders of `src/broker` that each folder may import, from the top layer down. */
const BROKER_MAY_IMPORT: Record<string, readonly string[]> = {
  node: [
    'handlers',
    'checklist',
    'bucket',
    'tiering',
    'backup',
    'object-store',
    'health',
    'scrub',
    'monitoring',
    'usage',
    'schemas',
    'share',
    'forwarding',
    'repair',
    'coordinators',
    'replication',
    'fetch',
    'controller',
    'peers',
    'requests',
    'network',
    'partitions',
    'quorum',
    'security',
    'quotas',
    'config',
  ],
  handlers: [
    'checklist',
    'bucket',
    'tiering',
    'backup',
    'object-store',
    'monitoring',
    'usage',
    'explain',
    'scrub',
    'schemas',
    'share',
    'forwarding',
    'repair',
    'coordinators',
    'replication',
    'fetch',
    'controller',
    'peers',
    'requests',
    'partitions',
    'quorum',
    'security',
    'quotas',
    'config',
  ],
  health: [
    'forwarding',
    'controller',
    'peers',
    'requests',
    'network',
    'partitions',
    'quorum',
    'security',
    'config',
  ],
  scrub: ['controller', 'peers', 'partitions', 'config'],
  checklist: ['peers', 'security', 'config'],
  explain: ['coordinators', 'partitions'],
  monitoring: ['coordinators', 'fetch', 'controller', 'peers', 'partitions', 'config'],
  bucket: ['tiering', 'backup', 'object-store'],
  tiering: ['backup', 'object-store', 'controller', 'partitions'],
  backup: ['object-store', 'coordinators', 'controller', 'peers', 'partitions', 'quorum', 'config'],
  'object-store': ['repair', 'coordinators', 'controller', 'peers', 'partitions', 'quorum', 'config'],
  usage: ['coordinators', 'partitions', 'config'],
  schemas: ['share', 'peers', 'partitions', 'config'],
  share: ['coordinators', 'peers', 'partitions', 'config'],
  forwarding: ['fetch', 'peers', 'requests', 'network', 'partitions', 'config'],
  repair: ['peers', 'partitions'],
  coordinators: ['controller', 'peers', 'partitions', 'config'],
  replication: ['fetch', 'requests', 'network', 'peers', 'partitions', 'security', 'config'],
  fetch: ['requests', 'partitions', 'config'],
  controller: ['partitions', 'quorum', 'security', 'quotas', 'config'],
  peers: ['network', 'security', 'config'],
  requests: ['network', 'security', 'quotas', 'config'],
  network: ['security', 'quotas', 'config'],
  partitions: ['config'],
  quorum: ['security', 'config'],
  security: ['config'],
  quotas: ['config'],
  config: [],
}

/** Beside `common` and its own folder, a service may import only these files of `src/services`. */
const SERVICE_MAY_IMPORT: Record<string, readonly string[]> = {
  console: ['connect/console-entry.ts', 'sql/console-entry.ts', 'sql/browser-entry.ts'],
}

const PURE_BUILTINS = ['node:zlib', 'node:util', 'node:assert']

/** The packages and Node built-ins that each module may use. Only `runtime/node` and the services may use those that do I/O. */
const PACKAGES: Record<string, readonly string[]> = {
  'runtime/node': ['*'],
  'streams/node': ['*'],
  'admin-tools': ['node:crypto'],
  'admin-tools/node': ['*'],
  'kafkajs/node': ['node:net', 'node:tls'],
  common: ['node:module', 're2js'],
  runtime: [],
  protocol: [...PURE_BUILTINS, '@node-rs/crc32', 'snappy', 'lz4-napi'],
  storage: [],
  security: ['node:crypto', '@peculiar', 'jose', 'jks-js', 'node-forge', 're2js'],
  client: ['node:events', 'node:stream', 'node:util'],
  coordination: [],
  broker: ['protobufjs/light.js', 're2js'],
  serde: [
    'node:util',
    'avsc',
    'ajv',
    'ajv-formats',
    'lossless-json',
    'protobufjs',
    '@bufbuild/protobuf',
    're2js',
  ],
  services: ['*'],
  formats: ['csv-parse', 'lossless-json'],
  cli: ['commander', 'csv-parse', 'lossless-json', 'yaml'],
  main: [],
}

const FORBIDDEN: readonly { readonly what: string; readonly pattern: RegExp }[] = [
  { what: 'the clock', pattern: /\bDate\.now\b|\bnew Date\(\)|\bperformance\.now\b|\bprocess\.hrtime\b/ },
  {
    what: 'a timer',
    pattern: /\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b|\bprocess\.nextTick\b/,
  },
  { what: 'randomness', pattern: /\bMath\.random\b|\brandomBytes\b|\brandomUUID\b/ },
  { what: 'the process', pattern: /\bprocess\.(env|exit|argv|stdout|stderr|stdin|on|kill|cwd)\b/ },
]

const FORBIDDEN_EVERYWHERE: readonly { readonly what: string; readonly pattern: RegExp }[] = [
  { what: 'an enum', pattern: /^\s*(export\s+)?(const\s+)?enum\s/m },
  { what: 'a decorator', pattern: /^\s*@[A-Za-z]+(\(|\s*$)/m },
  { what: 'an ignored type error', pattern: /@ts-(ignore|expect-error|nocheck)/ },
  { what: 'any', pattern: /[:<,]\s*any\b|\bas any\b/ },
  { what: 'a machine-specific path', pattern: /["'`(\s]\/(work|root)\// },
]

function filesUnder(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && /\.tsx?$/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name))
}

/** Blanks out comments, so that their text cannot violate a rule. */
function codeOf(text: string): string {
  return text
    .replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ' '))
    .replace(/(^|[^:])\/\/.*$/gm, '$1')
}

function moduleOf(file: string): string {
  const parts = relative(join(ROOT, 'src'), file).split('/')
  return parts.length === 1 ? 'main' : (parts[0] as string)
}

/** These implement interfaces with Node.js's own I/O. */
function isNodeAdapter(name: string): boolean {
  return /^src\/(runtime|streams|kafkajs|admin-tools)\/node\//.test(name)
}

function importsOf(text: string): string[] {
  return [
    ...text.matchAll(/(?:^(?:import |export |\} )(?:.* )?from |^import |\bimport\(\s*)'([^']+)'/gm),
  ].map((match) => match[1] as string)
}

/** The absolute paths of a file's relative imports: static, dynamic and type-only. */
function localImportsOf({ file, text }: { readonly file: string; readonly text: string }): string[] {
  return importsOf(codeOf(text))
    .filter((path) => path.startsWith('.'))
    .map((path) => resolve(dirname(file), path))
}

/** Null for a file outside `src/broker`. */
function brokerFolderOf(file: string): string | null {
  const [module, folder] = relative(join(ROOT, 'src'), file).split('/')
  return module === 'broker' ? (folder ?? null) : null
}

const sources = filesUnder(join(ROOT, 'src')).map((file) => ({
  file,
  name: relative(ROOT, file),
  module: moduleOf(file),
  text: readFileSync(file, 'utf8'),
}))
const tests = filesUnder(join(ROOT, 'test')).map((file) => ({
  file,
  name: relative(ROOT, file),
  text: readFileSync(file, 'utf8'),
}))

describe('tidy', () => {
  it('lets modules import only the modules below them', () => {
    const violations = sources.flatMap((source) =>
      localImportsOf(source)
        .map(moduleOf)
        .filter((target) => ![source.module, 'common', ...(MAY_IMPORT[source.module] ?? [])].includes(target))
        .map((target) => `${source.name} imports ${target}`),
    )
    expect(violations).toEqual([])
  })

  it('lets the folders of src/broker import only the folders below them', () => {
    const violations = sources.flatMap((source) => {
      const folder = brokerFolderOf(source.file)
      if (folder === null) return []
      const allowed = BROKER_MAY_IMPORT[folder]
      if (allowed === undefined) return [`${source.name} is in no folder of BROKER_MAY_IMPORT`]
      return localImportsOf(source)
        .filter((file) => ![null, folder, ...allowed].includes(brokerFolderOf(file)))
        .map((file) => `${source.name} imports ${relative(ROOT, file)}`)
    })
    expect(violations).toEqual([])
  })

  it('lets a service import another only through an entry point', () => {
    const services = join(ROOT, 'src/services')
    const violations = sources
      .filter((source) => source.module === 'services')
      .flatMap((source) => {
        const [service = ''] = relative(services, source.file).split('/')
        const allowed = ['../', 'common/', `${service}/`, ...(SERVICE_MAY_IMPORT[service] ?? [])]
        return localImportsOf(source)
          .map((file) => relative(services, file))
          .filter((target) => !allowed.some((prefix) => target.startsWith(prefix)))
          .map((target) => `${source.name} imports ${target}`)
      })
    expect(violations).toEqual([])
  })

  it('lets other modules import the client only through its two entry points', () => {
    const entryPoints = ['src/client/index.ts', 'src/client/internal.ts']
    const violations = sources
      .filter((source) => source.module !== 'client')
      .flatMap((source) =>
        localImportsOf(source)
          .filter((file) => moduleOf(file) === 'client' && !entryPoints.includes(relative(ROOT, file)))
          .map((file) => `${source.name} imports ${relative(ROOT, file)}`),
      )
    expect(violations).toEqual([])
  })

  it(`keeps the client's internal entry point to ${CLIENT_INTERNALS_MAX} names`, () => {
    const lists = codeOf(readFileSync(join(ROOT, 'src/client/internal.ts'), 'utf8')).match(/\{[^}]*\}/g) ?? []
    expect(lists.join().match(/\w+(?=\s*[,}])/g)?.length).toBeLessThanOrEqual(CLIENT_INTERNALS_MAX)
  })

  it('describes every module in src/README.md', () => {
    const listed = readFileSync(join(ROOT, 'src/README.md'), 'utf8').match(/(?<=^\| \[`)[\w-]+/gm)
    expect(listed?.sort()).toEqual(Object.keys(MAY_IMPORT).sort())
  })

  it('lets modules use only their allowed packages', () => {
    const violations = sources.flatMap((source) => {
      const allowed = PACKAGES[isNodeAdapter(source.name) ? `${source.module}/node` : source.module] ?? []
      if (allowed.includes('*')) return []
      return importsOf(codeOf(source.text))
        .filter((path) => !path.startsWith('.'))
        .filter((path) => !allowed.some((name) => path === name || path.startsWith(`${name}/`)))
        .map((path) => `${source.name} uses ${path}`)
    })
    expect(violations).toEqual([])
  })

  it('has no import cycles, type imports included', () => {
    const scripts = ['bench', 'tools']
      .flatMap((folder) => filesUnder(join(ROOT, folder)))
      .map((file) => ({ file, text: readFileSync(file, 'utf8') }))
    const edges = new Map([...sources, ...scripts].map((source) => [source.file, localImportsOf(source)]))
    const done = new Set<string>()
    const cycles: string[] = []
    const visit = (file: string, path: string[]): void => {
      if (path.includes(file))
        cycles.push([...path.slice(path.indexOf(file)), file].map((step) => relative(ROOT, step)).join(' → '))
      if (done.has(file) || path.includes(file)) return
      for (const next of edges.get(file) ?? []) visit(next, [...path, file])
      done.add(file)
    }
    for (const file of edges.keys()) visit(file, [])
    expect(cycles).toEqual([])
  })

  it(`keeps source folders to ${FOLDER_FILES_MAX} files`, () => {
    const crowded = [...Map.groupBy(sources, (source) => dirname(source.name))]
      .filter(([folder, files]) => files.length > FOLDER_FILES_MAX && !LIST_FOLDERS.includes(folder))
      .map(([folder, files]) => `${folder} has ${files.length} files`)
    expect(crowded).toEqual([])
  })

  it(`keeps files to ${FILE_LINES_MAX} lines of code`, () => {
    const long = [...sources, ...tests]
      .map((source) => ({ name: source.name, lines: countCodeLines(source.text) }))
      .filter((source) => source.lines > FILE_LINES_MAX)
    expect(long).toEqual([])
  })

  it(`keeps functions to ${FUNCTION_LINES_MAX} lines of code`, () => {
    const long = sources.flatMap((source) =>
      longFunctions(source.text, FUNCTION_LINES_MAX).map((found) => `${source.name}: ${found}`),
    )
    expect(long).toEqual([])
  })

  it('uses the clock, timers, randomness and the process only in src/runtime/node and the services', () => {
    const violations = sources
      .filter((source) => !isNodeAdapter(source.name) && source.module !== 'services')
      .flatMap((source) =>
        FORBIDDEN.filter((rule) => rule.pattern.test(codeOf(source.text))).map(
          (rule) => `${source.name} uses ${rule.what}`,
        ),
      )
    expect(violations).toEqual([])
  })

  it("gives the services' servers the time only through their clock", () => {
    const rules = FORBIDDEN.filter(({ what }) => what === 'the clock' || what === 'a timer')
    const violations = sources
      .filter(({ module, name }) => module === 'services' && !name.startsWith('src/services/console/web/'))
      .flatMap((source) => {
        // `socket.setTimeout` is a method of the connection, which a virtual world supplies too.
        const code = codeOf(source.text).replaceAll('.setTimeout(', '(')
        return rules
          .filter(({ pattern }) => pattern.test(code))
          .map(({ what }) => `${source.name} uses ${what}`)
      })
    expect(violations).toEqual([])
  })

  it('has no enums, decorators, `any`, ignored type errors or local paths', () => {
    const violations = [...sources, ...tests.filter((test) => test.name !== 'test/tidy.test.ts')].flatMap(
      (source) =>
        FORBIDDEN_EVERYWHERE.filter((rule) => rule.pattern.test(codeOf(source.text))).map(
          (rule) => `${source.name} has ${rule.what}`,
        ),
    )
    expect(violations).toEqual([])
  })

  it.each([
    ['starts processes', /['"](node:)?child_process['"]/, 'test/support/processes.ts'],
    [
      'polls against a real deadline',
      /const deadline\w* = (Date|performance)\.now\(\).*(;|\n\s*(for|while) )/,
      'test/support/wait.ts',
    ],
  ])('%s only in the shared helper of tests and benchmarks', (_job, pattern, helper) => {
    const violations = ['test', 'bench']
      .flatMap((folder) => filesUnder(join(ROOT, folder)))
      .filter((file) => file !== join(ROOT, helper) && pattern.test(readFileSync(file, 'utf8')))
    expect(violations, `Use ${helper}`).toEqual([])
  })

  it('starts every source file with a doc comment', () => {
    const undocumented = sources
      .filter((source) => !/^(#!.*\n)?\/\*\*/.test(source.text))
      .map((source) => source.name)
    expect(undocumented).toEqual([])
  })

  it('names files in kebab-case', () => {
    const misnamed = sources.map((source) => source.name).filter((name) => !/^[a-z0-9/-]+\.tsx?$/.test(name))
    expect(misnamed).toEqual([])
  })
})
