/** Finds the files that a .proto file imports, as protoc does, and turns them into references. */
import { messageOf } from '../../common/errors.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { SCHEMA_BYTES_MAX } from '../../serde/limits.ts'
import type { NewSchema } from '../../serde/registry/types.ts'
import type { Dependency, SchemaReference } from '../../serde/schema.ts'
import { cleanText } from '../../serde/schema-text.ts'
import { readText, type SchemaFileFlags } from './schema-file.ts'

interface ImportedFile extends Dependency {
  readonly imports: readonly string[]
}

export interface ProtoTree {
  /** Those of the main file. The well-known files are left out everywhere. */
  readonly imports: readonly string[]
  /** Each after those that it imports. */
  readonly files: readonly ImportedFile[]
}

async function importsOf(path: string, text: string): Promise<string[]> {
  // The Protobuf library loads on first use.
  const { parseProto } = await import('../../serde/protobuf/parser.ts')
  const { isWellKnown } = await import('../../serde/protobuf/well-known.ts')
  try {
    return parseProto(cleanText(text)).dependency.filter((name) => !isWellKnown(name))
  } catch (error) {
    throw new Error(`${path}: ${messageOf(error)}`, { cause: error })
  }
}

async function readImport(
  terminal: Terminal,
  name: string,
  importer: string,
  { protoPath = [], inputEncoding }: SchemaFileFlags,
): Promise<string> {
  for (const directory of protoPath) {
    try {
      return await readText(terminal, `${directory}/${name}`, inputEncoding, SCHEMA_BYTES_MAX)
    } catch (error) {
      const cause = (error as Error).cause as NodeJS.ErrnoException | undefined
      if (cause?.code !== 'ENOENT') throw error
    }
  }
  throw new Error(
    `${importer} imports ${name}, which is not in ${protoPath.join(' or ')}; add its directory with --proto-path`,
  )
}

/** Reads every file before anything is registered, so that a missing one changes nothing. */
export async function readProtoTree(
  terminal: Terminal,
  path: string,
  { schema, schemaType }: NewSchema,
  flags: SchemaFileFlags,
): Promise<ProtoTree> {
  if (schemaType !== 'PROTOBUF')
    throw new Error(`--proto-path is for Protobuf, and ${path} is of type ${schemaType}; use --reference`)

  const files = new Map<string, ImportedFile>()
  const visit = async (importer: string, text: string, chain: readonly string[]): Promise<string[]> => {
    const imports = await importsOf(importer, text)
    for (const name of imports) {
      if (chain.includes(name)) throw new Error(`the imports form a cycle: ${[...chain, name].join(' -> ')}`)
      if (files.has(name)) continue
      const schema = await readImport(terminal, name, importer, flags)
      files.set(name, { name, schema, imports: await visit(name, schema, [...chain, name]) })
    }
    return imports
  }
  const imports = await visit(path, schema, [])
  return { imports, files: [...files.values()] }
}

/** Returns the main file's references. As with Confluent's serializers, a file's subject is its path. */
export async function referencesOf(
  { imports, files }: ProtoTree,
  versionOf: (subject: string, schema: NewSchema) => Promise<number>,
): Promise<SchemaReference[]> {
  const versions = new Map<string, number>()
  const referenceTo = (name: string): SchemaReference => ({
    name,
    subject: name,
    version: versions.get(name) as number,
  })
  for (const { name, schema, imports } of files) {
    try {
      const references = imports.map(referenceTo)
      versions.set(name, await versionOf(name, { schemaType: 'PROTOBUF', schema, references }))
    } catch (error) {
      throw new Error(`the import ${name}: ${messageOf(error)}`, { cause: error })
    }
  }
  return imports.map(referenceTo)
}
