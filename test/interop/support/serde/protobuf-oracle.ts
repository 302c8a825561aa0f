/** Compares descriptors with those that buf compiles: of the fixtures, of generated files, and of our reprint of each. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { createFileRegistry, fromBinary, toBinary, toJson } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import { temporaryDirectory } from '../../../../src/runtime/node/files/temporary-directory.ts'
import { loadParser } from '../../../../src/serde/formats.ts'
import { SCALAR_TYPES } from '../../../../src/serde/protobuf/descriptors.ts'
import { chooser } from '../../../serde/generated/random.ts'
import { buf } from './peers.ts'

const GENERATED_FILES = 500
const FIXTURES = join(import.meta.dirname, '../../../serde/fixtures')
const DEFAULTS = {
  string: '"a\\n\\x41é"',
  bytes: '"\\0\\377"',
  bool: 'true',
  double: '-2.5',
  float: 'inf',
  sint64: '-0x10',
  uint32: '017',
}
const { chance, pick, some, shuffled } = chooser(43)

/** The same few names at every level make type names hide each other. */
function outline(scope: string, depth: number, types: string[]) {
  return (depth === 0 ? ['A', ...some(['B', 'C'])] : some(['A', 'B', 'C'], depth < 3 ? 0.35 : 0)).map(
    (name) => {
      const [fullName, hasEnum] = [`${scope}.${name}`, chance(0.3)]
      types.push(fullName, ...(hasEnum ? [`${fullName}.E`] : []))
      return { name, hasEnum, nested: outline(fullName, depth + 1, types) }
    },
  )
}

function generate(index: number): string {
  const isProto3 = chance(0.6)
  const types = ['google.protobuf.Duration']
  const messages = outline(`.gen.p${index}`, 0, types)
  const print = ({ name, hasEnum, nested }): string => {
    const numbers = shuffled([1, 2, 3, 15, 16, 2047, 20000, 536870911])
    const type = () =>
      chance(0.5) ? pick([...SCALAR_TYPES.keys()]) : pick([...types, ...nested.map((child) => child.name)])
    const field = (fieldName: string, label: string, chosen = type()) => {
      const options = some(['deprecated = true', `json_name = "j${fieldName}"`], 0.1)
      if (!isProto3 && label === 'optional' && chosen in DEFAULTS)
        options.push(`default = ${DEFAULTS[chosen]}`)
      return `${label} ${chosen} ${fieldName} = ${numbers.pop()} ${options.length > 0 ? `[${options}]` : ''};`
    }
    const members = [
      ...some(['id', 'snake_case_2', 'camelCase', '_lead']).map((fieldName) =>
        field(fieldName, pick(['optional', 'repeated', isProto3 ? '' : 'required'])),
      ),
      ...some(
        [
          field('by_key', '', `map<${pick(['string', 'sfixed64', 'bool'])}, ${type()}>`),
          `oneof choice { ${field('left', '')} ${field('right', '')} }`,
          'reserved 4, 7 to 9; reserved "gone";',
        ],
        0.3,
      ),
      ...(hasEnum ? ['enum E { ZERO = 0; /* c */ BELOW = -1; }'] : []),
      ...nested.map(print),
    ]
    return `message ${name} { // comment\n${shuffled(members).join('\n')}\n}`
  }
  return `syntax = "proto${isProto3 ? 3 : 2}"; package gen.p${index}; import "google/protobuf/duration.proto";\n${messages.map(print).join('\n')}`
}

function compile(files: ReadonlyMap<string, string>) {
  const { path, remove } = temporaryDirectory('sluice-buf-')
  try {
    for (const [name, text] of files) writeFileSync(join(path, name), text)
    return createFileRegistry(fromBinary(FileDescriptorSetSchema, buf(path)))
  } finally {
    remove()
  }
}

export async function compareWithBuf(): Promise<boolean> {
  const parse = await loadParser('PROTOBUF')
  const sources = new Map([
    ...readdirSync(FIXTURES)
      // printing.proto has options without a definition, which buf refuses.
      .filter((name) => name.endsWith('.proto') && name !== 'printing.proto')
      .map((name) => [name, readFileSync(join(FIXTURES, name), 'utf8')] as const),
    ...Array.from(
      { length: GENERATED_FILES },
      (_, index) => [`generated-${index}.proto`, generate(index)] as const,
    ),
  ])
  const reprinted = (print) => new Map([...sources].map(([name, text]) => [name, print(parse(text, []))]))
  let differing = 0
  for (const files of [
    sources,
    reprinted((parsed) => parsed.canonical),
    reprinted((parsed) => parsed.normalized()),
  ]) {
    const registry = compile(files)
    for (const [name, text] of files) {
      const parsed = parse(text, [])
      const [ours, theirs] = [
        fromBinary(FileDescriptorProtoSchema, Buffer.from(parsed.formatted('serialized'), 'base64')),
        registry.getFile(name).proto,
      ]
      const [left, right] = [ours, theirs].map((file) => ({
        ...toJson(FileDescriptorProtoSchema, file, { registry }),
        name,
      }))
      const fromDescriptor = parse(
        Buffer.from(toBinary(FileDescriptorProtoSchema, theirs)).toString('base64'),
        [],
      )
      if (isDeepStrictEqual(left, right) && fromDescriptor.canonical === parsed.canonical) continue
      if (++differing <= 2)
        console.log(`${text}\n  Sluice: ${JSON.stringify(left)}\n  buf:    ${JSON.stringify(right)}`)
    }
  }
  console.log(
    `Protobuf: ${differing} of ${3 * sources.size} descriptors differ from buf's (${sources.size} files: as written, canonical and normalized)`,
  )
  return differing === 0
}
