/** Generates TypeScript declarations from a schema. */
import { Declarations } from './declarations.ts'
import type { ParsedSchema } from './schema.ts'

/**
 * The source of a module that exports `name`, the type of what the schema's codec decodes, and the types it uses. Each has a
 * twin with the suffix `Input`, for what the codec encodes.
 */
export function typescriptTypes(parsed: ParsedSchema, name: string): string {
  const declarations = new Declarations(name)
  parsed.declare(declarations)
  declarations.beginInputs()
  parsed.declare(declarations)
  return declarations.print()
}
