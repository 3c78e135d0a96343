package client

// MessageLengths tells a user, before a deposit, how long the messages are that the wallet must sign, and which
// devices cannot sign them.
const MessageLengths = "Your wallet signs messages of about 250 to 350 bytes to open an account, 350 to 500 bytes to borrow or withdraw, " +
	"and 550 to 800 bytes to open a loan. Coldcard signs at most 330 bytes, so it can never withdraw. " +
	"Trezor and BitBox cannot sign for Taproot addresses. Ledger's Bitcoin app shows only a hash of a message above 640 bytes. " +
	"Before you deposit, check that your wallet can sign messages of these lengths."
