package address

import "slices"

// From protocol version 3 on, Open loan may have two more lines after Refund to:
//
//	Auto-return: yes
//	Overpayment to: <address, or none>
//
// A request without them has the text and the meaning that it has in earlier versions.
const (
	autoReturnKey   = "Auto-return"
	autoReturnSince = 3
)

// autoReturnFields are the two lines of an automatic return. The slice is never modified.
var autoReturnFields = func() []field {
	to := func(c *Command) *CAIP10 { return &c.OverpaymentTo }
	return []field{
		{
			key:    autoReturnKey,
			render: func(*Command) string { return "yes" },
			parse:  func(_ *Command, s string) bool { return s == "yes" },
		},
		orNone(destinationField("Overpayment to", poolOf, to), to),
	}
}()

// autoReturnAt is the index of the first of those lines among the fields of Open loan.
var autoReturnAt = func() int {
	a, _ := row(ActionOpenLoan)
	return len(a.fields) - len(tail())
}()

// fieldsOf returns the lines of the text of c, which is a command of this action.
func (a action) fieldsOf(c *Command) []field {
	if a.name == ActionOpenLoan && c.Unsigned {
		return unsignedFields
	}
	if a.name != ActionOpenLoan || !c.AutoReturn {
		return a.fields
	}
	return slices.Concat(a.fields[:autoReturnAt], autoReturnFields, a.fields[autoReturnAt:])
}

// OffersAutoReturn reports whether the rules accept an Open loan with AutoReturn.
func (g *Grammar) OffersAutoReturn() bool { return g.Rules == 0 || g.Rules >= autoReturnSince }

// asksAutoReturn reports whether the lines of a text, from its action on, ask for an automatic
// return that the rules know.
func (g *Grammar) asksAutoReturn(lines []string) bool {
	return lines[0] == ActionOpenLoan && g.OffersAutoReturn() && slices.Contains(lines, autoReturnKey+separator+"yes")
}
