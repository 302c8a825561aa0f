export const tokenResponders = {}
