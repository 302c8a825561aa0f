/** A Protobuf schema's files. An import resolves to a reference or a well-known file, and never to the disk. */
import { createFileRegistry, type FileRegistry, fromBinary } from '@bufbuild/protobuf'
import { type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { MESSAGE_DEPTH_MAX } from '../limits.ts'
import { quote } from '../schema-text.ts'
import { WorkBudget } from '../work-budget.ts'
import { invalid } from './descriptors.ts'
import { Linker } from './linker.ts'
import { type Extensions, interpretOptions } from './options.ts'
import { parseProto } from './parser.ts'
import { SymbolTable } from './symbols.ts'
import { COMPILED_FILES, SOURCE_FILES } from './well-known.ts'

/** Every .proto file with a definition has a character that base64 lacks. */
export function isSerialized(text: string): boolean {
  return /^[A-Za-z0-9+/\n]+={0,2}$/.test(text.trim())
}

export class FileSet {
  readonly symbols = new SymbolTable()
  readonly #files = new Map<string, FileDescriptorProto>()
  readonly #budget = new WorkBudget()

  /** A well-known file wins over a reference with its name, which some clients register. */
  addDependency(text: string, name: string): void {
    if (COMPILED_FILES.has(name) || SOURCE_FILES.has(name)) return
    this.#addImportable(text, name)
  }

  addRoot(text: string): FileDescriptorProto {
    // Confluent's registry gives the file this name.
    let name = 'default'
    while (this.#files.has(name)) name += '_'
    const file = this.#link(text, name)
    interpretOptions(file, this.extensionsOf(file))
    return file
  }

  registryOf(file: FileDescriptorProto): FileRegistry {
    return createFileRegistry(file, (name) => COMPILED_FILES.get(name) ?? this.#files.get(name))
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
    const file = this.#link(text, name)
    // The custom options of an imported file affect neither the encoding nor the printed schema.
    interpretOptions(file, { ...this.extensionsOf(file), resolve: () => undefined })
    this.#files.set(name, file)
  }

  #link(text: string, name: string): FileDescriptorProto {
    const file = isSerialized(text) ? readDescriptor(text) : parseProto(text)
    file.name = name
    if (new Set(file.dependency).size < file.dependency.length) throw invalid('', 'a file is imported twice')
    const imported = new Set(file.dependency.map((path) => this.#import(path)))
    for (const { dependency, publicDependency } of imported) {
      this.#budget.spend(1 + publicDependency.length)
      for (const index of publicDependency) imported.add(this.#import(dependency[index] ?? ''))
    }
    this.symbols.add(file)
    new Linker(file, this.symbols, imported.add(file), this.#budget).link()
    return file
  }

  #import(name: string): FileDescriptorProto {
    if (!this.#files.has(name)) this.#addWellKnown(name)
    const file = this.#files.get(name)
    if (file) return file
    throw invalid(
      '',
      `cannot resolve the import ${quote(name)}. Files are never read: add a reference with this name`,
    )
  }

  #addWellKnown(name: string): void {
    const source = SOURCE_FILES.get(name)
    if (source) this.#addImportable(`syntax = "proto3"; ${source}`, name)
    const compiled = COMPILED_FILES.get(name)
    if (!compiled) return
    for (const dependency of compiled.dependencies) this.#import(dependency.proto.name)
    this.symbols.add(compiled.proto)
    this.#files.set(name, compiled.proto)
  }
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
