/**
 * Scratch memory that converts between two 32-bit words and an int64 or float64, faster than a DataView.
 *
 * The reader and the writer share it, so a caller must read the result right after writing the words.
 */
const memory = new ArrayBuffer(8)

export const wordBits = new Int32Array(memory)
export const int64Bits = new BigInt64Array(memory)
export const float64Bits = new Float64Array(memory)

int64Bits[0] = 1n
/** The index of the low word in `wordBits`, which depends on the machine's byte order. */
export const lowWord = wordBits[0] === 1 ? 0 : 1
export const highWord = 1 - lowWord
