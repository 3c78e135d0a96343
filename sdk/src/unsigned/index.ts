export { receiptFile } from './file.js'
export {
  findUnsignedLoans,
  openUnsignedLoan,
  type PreparedLoan,
  prepareUnsignedLoan,
  previewUnsignedLoan,
  restoreUnsignedLoan,
  type UnsignedAsk,
  unsignedLoan,
} from './loan.js'
export { makeReceipt, parseReceipt, type Receipt, receiptLink, type UnsignedTerms, verifyReceipt } from './receipt.js'
