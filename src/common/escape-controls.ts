/** Keeps user text from acting on a terminal or a line-based file. */

/**
 * Clients choose names such as group and transactional ids. Control characters in them could forge table rows or
 * send commands to the operator's terminal.
 */
export function escapeControls(name: string): string {
  return name.replace(
    /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
