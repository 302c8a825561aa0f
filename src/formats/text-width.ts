/** Aligns the cells of tables in a terminal, where an ideograph takes two columns and a combining mark none. */

const WIDE = /[\p{Emoji_Presentation}\p{Ideographic}\u3000-\u30ff\uac00-\ud7a3\uff01-\uff60]/gu

export function textWidth(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  return [...text.replace(/[\p{Mn}\p{Cf}]/gu, '')].length + (text.match(WIDE)?.length ?? 0)
}

export function padCell(text: string, width: number, alignsRight: boolean): string {
  const padding = ' '.repeat(Math.max(0, width - textWidth(text)))
  return alignsRight ? padding + text : text + padding
}
