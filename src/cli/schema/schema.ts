/** `sluice schema`: the commands for a schema registry, whether Sluice's or Confluent's. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { Refusal } from '../../admin-tools/refusal.ts'
import { loadParser } from '../../serde/formats.ts'
import type { RegistryClient } from '../../serde/registry/client.ts'
import { REGISTRY_ERROR_CODES as CODES, RegistryError } from '../../serde/registry/errors.ts'
import type { NewSchema, StoredSchema, VersionSelector } from '../../serde/registry/types.ts'
import type { ParsedSchema } from '../../serde/schema.ts'
import { typescriptTypes } from '../../serde/typescript-types.ts'
import { type CliContext, stopOnSignal } from '../context.ts'
import { outputOption, withConnectionFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import {
  countOf,
  escapeControls,
  jsonText,
  type OutputFormat,
  printResult,
  printRows,
  type Row,
  warn,
} from '../output.ts'
import { confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'
import { ALL_CONTEXTS, exportArchive, importArchive, parseArchive } from './archive.ts'
import { readProtoTree, referencesOf } from './proto-imports.ts'
import { type RegistryFlags, registryOf, withRegistryFlags } from './registry-flags.ts'
import {
  inputEncodingOption,
  readSchema,
  readText,
  type SchemaFileFlags,
  withSchemaFileFlags,
} from './schema-file.ts'

interface Flags extends PlanFlags, RegistryFlags, SchemaFileFlags {
  readonly output: OutputFormat
  readonly version?: VersionSelector
  readonly id?: number
  readonly deleted?: boolean
  readonly format?: string
  readonly normalize?: boolean
  readonly permanent?: boolean
  readonly name?: string
  readonly file?: string
}

interface Call extends CliContext {
  readonly registry: RegistryClient
  readonly flags: Flags
}

const ARCHIVE_BYTES_MAX = 500_000_000

async function list({ terminal, registry, flags }: Call, subject?: string): Promise<void> {
  const rows: Row[] = []
  const options = {
    prefix: subject ?? ALL_CONTEXTS,
    deleted: flags.deleted,
    latestOnly: subject === undefined,
  }
  // Reports a subject that does not exist.
  if (subject !== undefined) await registry.listVersions(subject, options)
  for await (const { subject: name, version, id, schemaType: type, deleted = false } of registry.listSchemas(
    options,
  ))
    if (name === (subject ?? name)) rows.push({ subject: name, version, id, type, deleted })
  await printRows(terminal, flags.output, rows, [
    'subject',
    'version',
    'id',
    'type',
    ...(flags.deleted ? ['deleted'] : []),
  ])
}

function selected({ registry, flags }: Call, subject: string | undefined): Promise<StoredSchema> {
  const { id, version, deleted, format } = flags
  if (id !== undefined) return registry.getById(id, { subject, format })
  if (subject === undefined) throw new Error('name a subject, or an id with --id')
  return registry.getVersion(subject, version, { deleted, format })
}

async function get(call: Call, subject?: string): Promise<void> {
  const stored = await selected(call, subject)
  await printResult(call.terminal, call.flags.output, stored.schema.trimEnd().split('\n'), {
    id: call.flags.id ?? null,
    ...stored,
  } as Row)
}

/** What the registry accepts although it alters the meaning of data: in the schema, or in its changes. */
async function warnOfChanges(
  { terminal, registry }: Call,
  subject: string,
  schema: NewSchema,
): Promise<void> {
  if (schema.schemaType !== 'AVRO') return
  const latest = await registry.resolveVersion(subject).catch(ignoring(CODES.subjectNotFound))
  // The registry is the judge of validity, and gives its own reason.
  const parsed = await registry.parse(schema, subject).catch(() => undefined)
  const changes = latest && parsed?.warnings?.(latest.schema, { policy: 'STRICT', proposed: 'reader' })
  for (const warning of [...(parsed?.lint?.() ?? []), ...(changes ?? [])]) warn(terminal, warning)
}

/** With `--proto-path`, `versionOf` finds or registers each import. */
async function readWithReferences(
  { terminal, flags }: Call,
  path: string,
  versionOf: (subject: string, schema: NewSchema) => Promise<number>,
): Promise<NewSchema> {
  const schema = await readSchema(terminal, path, flags)
  if (flags.protoPath === undefined) return schema
  const tree = await readProtoTree(terminal, path, schema, flags)
  return { ...schema, references: await referencesOf(tree, versionOf) }
}

async function store(
  { registry, flags }: Call,
  subject: string,
  schema: NewSchema,
): Promise<{ id: number; version: number }> {
  const { normalize } = flags
  const { id, version } = await registry.register(subject, schema, { normalize })
  return { id, version: version ?? (await registry.lookUp(subject, schema, { normalize })).version }
}

async function register(call: Call, subject: string, path: string): Promise<void> {
  const { terminal, flags } = call
  const schema = await readWithReferences(
    call,
    path,
    async (name, file) => (await store(call, name, file)).version,
  )
  await warnOfChanges(call, subject, schema)
  const { id, version } = await store(call, subject, schema)
  await printResult(terminal, flags.output, `Registered version ${version} of ${subject} with id ${id}`, {
    subject,
    version,
    id,
  })
}

async function check(call: Call, subject: string, path: string): Promise<void> {
  const { terminal, registry, flags } = call
  const schema = await readWithReferences(call, path, async (name, file) => {
    const stored = await registry
      .lookUp(name, file, { normalize: flags.normalize })
      .catch(ignoring(CODES.subjectNotFound, CODES.schemaNotFound))
    if (stored === undefined)
      throw new Error('it is new or has changed; register it first, with its path as the subject')
    return stored.version
  })
  await warnOfChanges(call, subject, schema)
  const { isCompatible, messages } = await registry.checkCompatibility(subject, schema, {
    version: flags.version,
    normalize: flags.normalize,
  })
  const verdict = `The schema is ${isCompatible ? '' : 'not '}compatible with ${subject}`
  await printResult(terminal, flags.output, [verdict, ...messages.map((message) => `  ${message}`)], {
    subject,
    compatible: isCompatible,
    messages,
  })
  if (!isCompatible) terminal.setExitCode(1)
}

function versionsText(versions: readonly number[]): string {
  return `${versions.length === 1 ? 'version' : 'versions'} ${versions.join(', ')}`
}

async function remove({ terminal, registry, flags }: Call, subject: string): Promise<void> {
  const { permanent = false } = flags
  const version = flags.version === 'latest' ? (await registry.getVersion(subject)).version : flags.version
  const existing = await registry
    .listVersions(subject, { deleted: permanent })
    .catch(ignoring(CODES.subjectNotFound))
  const doomed = (existing ?? []).filter((one) => one === (version ?? one))
  const effect = permanent
    ? 'records that were written with them can become unreadable'
    : 'new schemas are no longer checked against them'
  const losses =
    doomed.length === 0
      ? []
      : [`subject ${subject} loses ${countOf(doomed.length, 'version')}, and ${effect}`]
  if (!(await confirmLosses(terminal, flags, losses))) {
    if (doomed.length === 0) throw new Refusal(`subject ${subject} has no such version`, 'missing')
    const text = `Would delete ${versionsText(doomed)} of ${subject}`
    return printResult(terminal, flags.output, text, { subject, versions: doomed, permanent, dryRun: true })
  }

  const send = async (options = {}): Promise<number[]> =>
    version === undefined
      ? registry.deleteSubject(subject, options)
      : [await registry.deleteVersion(subject, version, options)]
  if (permanent) await send().catch(ignoring(CODES.subjectSoftDeleted, CODES.versionSoftDeleted))
  const versions = await send({ permanent })
  const text = `${permanent ? 'Permanently deleted' : 'Soft-deleted'} ${versionsText(versions)} of ${subject}`
  await printResult(terminal, flags.output, text, { subject, versions, permanent })
}

async function exportAll({ terminal, registry }: Call): Promise<void> {
  const archive = await exportArchive(registry)
  await terminal.write(`${jsonText(archive, 'json')}\n`)
  terminal.writeError(
    `Exported ${countOf(archive.schemas.length, 'version')} and ${countOf(archive.configs.length, 'config')}\n`,
  )
}

async function importAll(call: Call, path: string): Promise<void> {
  const { terminal, registry, flags } = call
  const archive = parseArchive(await readText(terminal, path, flags.inputEncoding, ARCHIVE_BYTES_MAX), path)
  const imported = await importArchive(registry, archive, stopOnSignal(call).signal)
  const present = archive.schemas.length - imported
  const configs = archive.configs.length
  const text = `Imported ${countOf(imported, 'version')} and ${countOf(configs, 'config')}${present > 0 ? `; ${countOf(present, 'version')} existed already` : ''}`
  await printResult(terminal, flags.output, text, { imported, present, configs })
}

async function parseFile(
  { terminal, registry, flags }: Call,
  path: string,
  subject?: string,
): Promise<ParsedSchema> {
  const source = await readSchema(terminal, path, flags)
  if (flags.protoPath === undefined) return await registry.parse(source, subject)
  const { files } = await readProtoTree(terminal, path, source, flags)
  return (await loadParser('PROTOBUF'))(source.schema, files)
}

async function types(call: Call, subject?: string): Promise<void> {
  const { terminal, registry, flags } = call
  const parsed =
    flags.file === undefined
      ? await registry.parse(await selected(call, subject), subject, { registered: true })
      : await parseFile(call, flags.file, subject)
  const name = flags.name ?? parsed.recordName?.split('.').at(-1) ?? subject ?? 'Schema'
  await terminal.write(
    `// Generated by sluice schema types.\n${typescriptTypes(parsed, name).replace(/[^\n]+/g, escapeControls)}`,
  )
}

function ignoring(...codes: readonly (number | null)[]): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof RegistryError && codes.includes(error.errorCode)) return undefined
    throw error
  }
}

function versionOption(description: string): Option {
  return new Option('--version <n>', description).argParser((text) => {
    if (text !== 'latest' && !/^[1-9]\d{0,9}$/.test(text))
      throw new InvalidArgumentError('expected a positive integer or latest.')
    return text === 'latest' ? text : Number(text)
  })
}

function withSelection(command: Command): Command {
  return command
    .addOption(versionOption('this version instead of the latest'))
    .addOption(
      new Option('--id <n>', 'the schema with this id').argParser(parseWholeNumber).conflicts('version'),
    )
    .option('--deleted', 'also find a soft-deleted version')
}

export function addSchemaCommands(program: Command, context: CliContext): void {
  const parent = program.command('schema').description('manage the schemas of a schema registry')
  const add = (
    usage: string,
    description: string,
    run: (call: Call, ...words: string[]) => Promise<void>,
  ): Command => {
    const command = withRegistryFlags(
      withConnectionFlags(parent.command(usage).description(description), context),
    )
    return command.action(async () => {
      const flags = command.opts<Flags>()
      return await run({ ...context, registry: await registryOf(context, flags), flags }, ...command.args)
    })
  }
  const addWithFile: typeof add = (...parameters) =>
    withSchemaFileFlags(add(...parameters))
      .option('--normalize', 'ignore differences of order and spelling')
      .addOption(outputOption())

  add('list [subject]', "list each subject's latest version, or all versions of one", list)
    .option('--deleted', 'include soft-deleted versions')
    .addOption(outputOption())
  withSelection(add('get [subject]', 'print a schema', get))
    .addOption(
      new Option('--format <name>', 'Avro with its references inlined, or a Protobuf descriptor').choices([
        'resolved',
        'serialized',
      ]),
    )
    .addOption(outputOption())
  addWithFile('register <subject> <file>', 'register a schema; - is standard input', register)
  addWithFile(
    'check <subject> <file>',
    'test whether a schema is compatible; exit with 1 if not',
    check,
  ).addOption(versionOption('compare with this version only'))
  withLossFlags(add('delete <subject>', 'soft-delete a subject or a version; its ids still resolve', remove))
    .addOption(versionOption('delete only this version'))
    .option('--permanent', 'delete for good; records with these schemas become unreadable')
    .addOption(outputOption())
  add('export', 'print all schemas and configs as one JSON document', exportAll).addOption(
    outputOption().choices(['json']).default('json'),
  )
  add('import <file>', 'restore an export, with its ids and versions', importAll)
    .addOption(inputEncodingOption())
    .addOption(outputOption())
  withSchemaFileFlags(withSelection(add('types [subject]', 'print TypeScript types for a schema', types)))
    .addOption(new Option('-f, --file <path>', 'read the schema from a file').conflicts(['id', 'version']))
    .option('--name <name>', "name of the main type (default: the schema's own)")
}
