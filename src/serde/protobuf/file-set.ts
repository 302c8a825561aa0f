/** A Protobuf schema's files. An import resolves to a reference or a well-known file, and never to the disk. */
import { create, createFileRegistry, type FileRegistry, fromBinary } from '@bufbuild/protobuf'
import {
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt'
import { MESSAGE_DEPTH_MAX } from '../limits.ts'
import { quote } from '../schema-text.ts'
import { WorkBudget } from '../work-budget.ts'
import { invalid } from './descriptors.ts'
import { stringLiteral } from './lexer.ts'
import { Linker } from './linker.ts'
import { type Extensions, interpretOptions } from './options.ts'
import { parseProto } from './parser.ts'
import { SymbolTable } from './symbols.ts'
import { COMPILED_FILES, isWellKnown, SOURCE_FILES } from './well-known.ts'

/** Every .proto file with a definition has a character that base64 lacks. */
export function isSerialized(text: string): boolean {
  return /^[A-Za-z0-9+/\n]+={0,2}$/.test(text.trim())
}

const NO_EXTENSIONS: Extensions = { resolve: () => undefined, registry: () => createFileRegistry() }

export class FileSet {
  readonly symbols = new SymbolTable()
  readonly #files = new Map<string, FileDescriptorProto>()
  /** Each after those that it imports. */
  readonly #linked: FileDescriptorProto[] = []
  readonly #referencesByBaseName = new Map<string, string[]>()
  readonly #budget = new WorkBudget()

  /** A well-known file wins over a reference with its name, which some clients register. */
  addDependency(text: string, name: string): void {
    if (isWellKnown(name)) return
    this.#addImportable(text, name)
    const baseName = baseNameOf(name)
    this.#referencesByBaseName.set(baseName, [...(this.#referencesByBaseName.get(baseName) ?? []), name])
  }

  /** Other registries check neither imports nor options, so a registered file may have wrong ones. Every reference is registered. */
  addRoot(text: string, isRegistered = false): FileDescriptorProto {
    // Confluent's registry gives the file this name.
    let name = 'default'
    while (this.#files.has(name)) name += '_'
    const file = this.#link(text, name, isRegistered)
    interpretOptions(file, this.extensionsOf(file), isRegistered)
    return file
  }

  /** The library needs each file after its imports, and does not find that order itself if two files share an import. */
  registryOf(root: FileDescriptorProto): FileRegistry {
    return createFileRegistry(create(FileDescriptorSetSchema, { file: [...this.#linked, root] }))
  }

  extensionsOf(file: FileDescriptorProto): Extensions {
    let registry: FileRegistry | undefined
    return {
      resolve: (name, scope) =>
        this.symbols.resolve(name, scope, ({ isExtension }) => isExtension === true, this.#budget)?.fullName,
      registry: () => (registry ??= this.registryOf(file)),
    }
  }

  #addImportable(text: string, name: string): void {
    const file = this.#link(text, name, true)
    // The custom options of an imported file affect neither the encoding nor the printed schema.
    interpretOptions(file, NO_EXTENSIONS, true)
    this.#add(file)
  }

  #add(file: FileDescriptorProto): void {
    this.#files.set(file.name, file)
    this.#linked.push(file)
  }

  #link(text: string, name: string, isRegistered: boolean): FileDescriptorProto {
    const file = isSerialized(text) ? readDescriptor(text) : parseProto(text)
    file.name = name
    if (!isRegistered) this.#checkImports(file.dependency)

    const imported = new Set(file.dependency.map((path) => this.#import(path)))
    for (const { dependency, publicDependency } of imported) {
      this.#budget.spend(1 + publicDependency.length)
      for (const index of publicDependency) imported.add(this.#import(dependency[index] ?? ''))
    }

    this.symbols.add(file)
    new Linker(file, this.symbols, imported.add(file), this.#budget, isRegistered).link()
    return file
  }

  #checkImports(paths: readonly string[]): void {
    if (new Set(paths).size < paths.length) throw invalid('', 'a file is imported twice')

    const missing = paths.find(
      (path) => !isWellKnown(path) && !this.#referencesByBaseName.has(baseNameOf(path)),
    )
    if (missing === undefined) return
    throw invalid(
      '',
      `cannot resolve the import ${quote(missing)}. Files are never read: add a reference with this name`,
    )
  }

  #import(name: string): FileDescriptorProto {
    if (!this.#files.has(name)) this.#addUnreferenced(name)
    return this.#files.get(name) as FileDescriptorProto
  }

  #addUnreferenced(name: string): void {
    const compiled = COMPILED_FILES.get(name)
    if (compiled) {
      for (const dependency of compiled.dependencies) this.#import(dependency.proto.name)
      this.symbols.add(compiled.proto)
      this.#add(compiled.proto)
    } else this.#addImportable(`syntax = "proto3"; ${SOURCE_FILES.get(name) ?? this.#substitute(name)}`, name)
  }

  /** The body of a file that forwards to the references with the same base name, such as `id.proto` for `common/id.proto`. */
  #substitute(path: string): string {
    const similar = this.#referencesByBaseName.get(baseNameOf(path)) ?? []
    this.#budget.spend(1 + similar.length)
    return similar.map((name) => `import public ${stringLiteral(name)};`).join('')
  }
}

function baseNameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

function readDescriptor(text: string): FileDescriptorProto {
  let file: FileDescriptorProto
  try {
    file = fromBinary(FileDescriptorProtoSchema, Buffer.from(text, 'base64'), {
      recursionLimit: MESSAGE_DEPTH_MAX + 8,
    })
  } catch {
    throw invalid('', 'the text is neither a .proto file nor a FileDescriptorProto in base64')
  }
  // Short words are valid base64, and some decode to unknown fields.
  if (
    file.$unknown ||
    [file.messageType, file.enumType, file.extension, file.service, file.dependency].every(
      (list) => list.length === 0,
    )
  )
    throw invalid('', 'the text is neither a .proto file nor a FileDescriptorProto in base64')
  return file
}
