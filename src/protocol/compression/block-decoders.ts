/**
 * Runs the LZ4 and Snappy decoders of `block-decoders.wat`.
 *
 * A block is copied into the module's memory and its content is copied out, so no caller holds a view of that memory.
 * The memory has a fixed size, and only the pages that blocks have touched are resident.
 */
import { BLOCK_DECODERS_BASE64 } from './block-decoders-binary.ts'

/** For a block and for its content. It covers the default batch sizes of Kafka's clients. */
export const WASM_BLOCK_BYTES_MAX: number = 1024 * 1024

const PAGE_BYTES = 64 * 1024
/** The decoders may read and write 32 bytes past the end of a range. */
const SLACK_BYTES = 64
/** The module's tables come first. */
const SOURCE_START = 512
const TARGET_START = SOURCE_START + WASM_BLOCK_BYTES_MAX + SLACK_BYTES
const PAGE_COUNT = Math.ceil((TARGET_START + WASM_BLOCK_BYTES_MAX + SLACK_BYTES) / PAGE_BYTES)

type BlockCodec = 'lz4' | 'snappy'
type Decoders = Record<BlockCodec, (from: number, end: number, start: number, limit: number) => number>

/** TypeScript has these types only in its libraries for browsers. */
declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
  Module: new (binary: Uint8Array) => object
  Instance: new (module: object, imports: object) => { readonly exports: Decoders }
}

let loaded: { readonly decoders: Decoders; readonly memory: Buffer } | null | undefined

/** Null with `--jitless`, on a CPU without SIMD, and if a limit on address space leaves no room for V8's guard regions. */
function instantiate(): typeof loaded {
  try {
    const module = new WebAssembly.Module(Buffer.from(BLOCK_DECODERS_BASE64, 'base64'))
    const memory = new WebAssembly.Memory({ initial: PAGE_COUNT, maximum: PAGE_COUNT })
    const { exports } = new WebAssembly.Instance(module, { host: { memory } })
    return { decoders: exports, memory: Buffer.from(memory.buffer) }
  } catch {
    return null
  }
}

/**
 * Decodes a block into `target` at `position`. A Snappy block is passed without its size. Returns the end position, or -1 if
 * the block is corrupt or does not fit. Returns null if the caller must use its own decoder.
 */
export function decodeBlockInWasm(
  codec: BlockCodec,
  block: Buffer,
  target: Buffer,
  position: number,
): number | null {
  const roomBytes = target.length - position
  if (block.length > WASM_BLOCK_BYTES_MAX || roomBytes > WASM_BLOCK_BYTES_MAX) return null
  if (loaded === undefined) loaded = instantiate()
  if (!loaded) return null

  const { decoders, memory } = loaded
  memory.set(block, SOURCE_START)
  const end = decoders[codec](
    SOURCE_START,
    SOURCE_START + block.length,
    TARGET_START,
    TARGET_START + roomBytes,
  )
  return end < 0 ? -1 : position + memory.copy(target, position, TARGET_START, end)
}
