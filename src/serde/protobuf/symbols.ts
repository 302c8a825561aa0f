/** The names that a set of Protobuf files define, and protoc's rules for finding one from a scope. */
import type { DescriptorProto, EnumDescriptorProto, FileDescriptorProto } from '@bufbuild/protobuf/wkt'
import { MESSAGE_DEPTH_MAX, NAME_LENGTH_MAX } from '../limits.ts'
import { quote } from '../schema-text.ts'
import type { WorkBudget } from '../work-budget.ts'
import { invalid, join } from './descriptors.ts'

export interface Definition {
  readonly fullName: string
  readonly file: FileDescriptorProto
  readonly message?: DescriptorProto
  readonly enum?: EnumDescriptorProto
  readonly isExtension?: boolean
}

export function isType(definition: Definition): boolean {
  return definition.message !== undefined || definition.enum !== undefined
}

export class SymbolTable {
  readonly #definitions = new Map<string, Definition>()
  /** The files in each package or below it. */
  readonly #packages = new Map<string, FileDescriptorProto[]>()

  /** A later file hides the names of an earlier one. */
  add(file: FileDescriptorProto): void {
    const parts = file.package === '' ? [] : file.package.split('.')
    if (parts.length > MESSAGE_DEPTH_MAX)
      throw invalid('', `the package has more than ${MESSAGE_DEPTH_MAX} parts`)
    let scope = ''
    for (const part of parts) {
      scope = checkedName(scope, part)
      const files = this.#packages.get(scope) ?? []
      files.push(file)
      this.#packages.set(scope, files)
    }

    this.#addScope(file, scope, file.messageType, file.enumType, file.extension)
    for (const service of file.service) {
      const serviceName = this.#define(file, scope, service.name)
      for (const method of service.method) this.#define(file, serviceName, method.name)
    }
  }

  /** `name` is fully qualified, with or without the leading dot. */
  get(name: string): Definition | undefined {
    return this.#definitions.get(name.startsWith('.') ? name.slice(1) : name)
  }

  /** The innermost scope that defines the first part of `name` decides. With `among`, only those files count. */
  resolve(
    name: string,
    scope: string,
    accepts: (definition: Definition) => boolean,
    budget: WorkBudget,
    among?: ReadonlySet<FileDescriptorProto>,
  ): Definition | undefined {
    if (name.length > NAME_LENGTH_MAX) return undefined
    const counts = (file: FileDescriptorProto): boolean => {
      if (among) budget.spend()
      return among?.has(file) ?? true
    }
    const isScope = (fullName: string): boolean => {
      const definition = this.get(fullName)
      if (definition?.message && counts(definition.file)) return true
      return this.#packages.get(fullName)?.some(counts) ?? false
    }

    const [first = ''] = name.split('.', 1)
    for (
      let outer = first === '' ? '' : scope;
      ;
      outer = outer.slice(0, Math.max(0, outer.lastIndexOf('.')))
    ) {
      budget.spend(1 + outer.length / 100)
      const found = this.get(join(outer, name))
      if (found && accepts(found) && counts(found.file)) return found
      if (outer === '' || (first !== name && isScope(join(outer, first)))) return undefined
    }
  }

  #addScope(
    file: FileDescriptorProto,
    scope: string,
    messages: readonly DescriptorProto[],
    enums: readonly EnumDescriptorProto[],
    extensions: readonly { readonly name: string }[],
  ): void {
    for (const message of messages) {
      const fullName = this.#define(file, scope, message.name, { message })
      for (const { name } of [...message.field, ...message.oneofDecl]) this.#define(file, fullName, name)
      this.#addScope(file, fullName, message.nestedType, message.enumType, message.extension)
    }
    for (const type of enums) {
      this.#define(file, scope, type.name, { enum: type })
      // As in C++, the values of an enum are its siblings.
      for (const { name } of type.value) this.#define(file, scope, name)
    }
    for (const { name } of extensions) this.#define(file, scope, name, { isExtension: true })
  }

  #define(file: FileDescriptorProto, scope: string, name: string, details: Partial<Definition> = {}): string {
    const fullName = checkedName(scope, name)
    if (this.#definitions.get(fullName)?.file === file)
      throw invalid(scope, `the name ${name} is defined twice`)
    this.#definitions.set(fullName, { fullName, file, ...details })
    return fullName
  }
}

/** A descriptor can hold any text as a name. */
function checkedName(scope: string, name: string): string {
  if (!/^[A-Za-z_]\w*$/.test(name)) throw invalid(scope, `${quote(name)} is not a valid name`)
  if (scope.length + name.length >= NAME_LENGTH_MAX)
    throw invalid(scope, `a full name is longer than ${NAME_LENGTH_MAX} characters`)
  return join(scope, name)
}
