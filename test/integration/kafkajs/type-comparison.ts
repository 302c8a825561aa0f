/** Compares the declarations of the installed `kafkajs` with those of `stock-kafkajs`, name by name. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `Fields` keeps only the names of the fields, at every depth, because assignability overlooks a missing optional one. */
const PRELUDE = `import * as ours from 'kafkajs'
import * as stock from 'stock-kafkajs'
type Fields<T> = 0 extends 1 & T ? T
  : [T] extends [never] ? unknown
  : T extends Buffer | RegExp | Error | import('net').Socket ? true
  : T extends Promise<infer Item> | (infer Item)[] ? { item: Fields<Item> }
  : T extends (first: infer First, ...rest: never[]) => infer Result ? { first: Fields<First>; result: Fields<Result> }
  : T extends object ? { [Key in keyof T as Exclude<Key, 'on' | 'ssl'>]-?: Fields<NonNullable<T[Key]>> }
  : unknown`

function compile(ts, file: string, lines: string[]) {
  writeFileSync(file, [PRELUDE.replaceAll('\n  ', ' ').replaceAll('\n', '; '), ...lines].join('\n'))
  const options = { strict: true, skipLibCheck: true, lib: ['lib.es2020.d.ts'], types: [] }
  const program = ts.createProgram([file], options)
  return { program, source: program.getSourceFile(file) }
}

function checksOf(ts, { name, flags, declarations }, ourSymbol) {
  const assign = (label: string, from: string, to: string) => ({
    label,
    code: `;(value: ${from}): ${to} => value`,
  })
  const bothWays = (label: string, ours: string, stock: string) => [
    assign(`${label} to kafkajs's`, ours, stock),
    assign(`${label} from kafkajs's`, stock, ours),
  ]
  const { Enum, Interface, Type, TypeAlias, Value } = ts.SymbolFlags
  const failure = (label: string) => [assign(label, 'unknown', 'never')]
  if (!ourSymbol) return failure(`${name} is missing`)
  // Programs merge fields into an interface, and use an enum's members as types.
  if (flags & (Interface | Enum) & ~ourSymbol.flags) return failure(`${name} is another kind of declaration`)

  const parameters = declarations[0].typeParameters?.map(() => `'plain'`)
  const type = parameters ? `${name}<${parameters}>` : name
  const checks = []
  if (flags & Value) checks.push(...bothWays(`typeof ${name}`, `typeof ours.${name}`, `typeof stock.${name}`))
  if (flags & Type) checks.push(...bothWays(name, `ours.${type}`, `stock.${type}`))
  if (flags & (Interface | TypeAlias))
    checks.push(assign(`${name} lacks a field`, `Fields<ours.${type}>`, `Fields<stock.${type}>`))
  return checks
}

/** Returns the number of kafkajs's names, and the compiler's message for each check that fails. */
export function compareTypes(ts, directory: string) {
  const file = join(directory, 'comparison.ts')
  const imports = compile(ts, file, [])
  const checker = imports.program.getTypeChecker()
  const [ours, stock] = imports.source.imports
    .slice(0, 2)
    .map((specifier) => checker.getExportsOfModule(checker.getSymbolAtLocation(specifier)))

  const checks = stock.flatMap((symbol) =>
    checksOf(
      ts,
      symbol,
      ours.find(({ name }) => name === symbol.name),
    ),
  )
  const { program, source } = compile(
    ts,
    file,
    checks.map(({ code }) => code),
  )
  const failures = ts
    .getPreEmitDiagnostics(program, source)
    .map(({ start, messageText }) => [
      checks[source.getLineAndCharacterOfPosition(start).line - 1]?.label,
      ts.flattenDiagnosticMessageText(messageText, '\n'),
    ])
  return { names: stock.length, failures: Object.fromEntries(failures) }
}
