package address

import "math/big"

// tokenField is the contract of an ERC-20 token.
func tokenField() field {
	return field{
		key:    "Token",
		render: func(c *Command) string { return c.Token },
		parse: func(c *Command, s string) bool {
			c.Token = s
			_, err := ParseEthereum(s)
			return err == nil
		},
	}
}

// unitsField is a positive number of base units. The ledger knows neither the symbol nor the decimals of an
// unlisted token, and the token's own answer about them could mislead the signer.
func unitsField() field {
	return field{
		key:    "Base units",
		render: func(c *Command) string { return c.Units },
		parse: func(c *Command, s string) bool {
			c.Units = s
			if !digits(s, 1, maxUnitDigits) || s[0] == '0' {
				return false
			}
			n, _ := new(big.Int).SetString(s, 10)
			return n.BitLen() <= 128
		},
	}
}

// maxUnitDigits is the length of 2¹²⁸.
const maxUnitDigits = 39
