/**
 * Assembles the WebAssembly text in src/ into a TypeScript module beside it.
 *
 * A module needs no file at run time, so it works in every bundle. It is committed, so src/ loads without a build.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import loadWabt from 'wabt'

const SOURCE = new URL('../src/protocol/compression/block-decoders.wat', import.meta.url)
export const BINARY_MODULE = new URL('../src/protocol/compression/block-decoders-binary.ts', import.meta.url)

/** Returns the text of the TypeScript module. */
export async function assembleWasm() {
  const wabt = await loadWabt()
  const module = wabt.parseWat('block-decoders.wat', readFileSync(SOURCE, 'utf8'), { simd: true })
  module.validate()
  const base64 = Buffer.from(module.toBinary({}).buffer).toString('base64')
  return `/** Generated from block-decoders.wat by \`npm run build\`. Do not edit. */
export const BLOCK_DECODERS_BASE64: string =
  '${base64}'
`
}

export async function buildWasm() {
  const text = await assembleWasm()
  // Only a change is written: the source may be read-only, or being loaded by tests.
  if (text !== readFileSync(BINARY_MODULE, 'utf8')) writeFileSync(BINARY_MODULE, text)
}
