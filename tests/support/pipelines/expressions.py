"""The few forms of GitHub's expressions that the workflows use. Another form or an unknown name fails the test."""

import json
import re

EXPRESSION = re.compile(r"\$\{\{ (.+?) \}\}")


def filled(value, context):
    """Return a value of a workflow with its expressions replaced; ``context`` has names such as matrix.shard."""
    if isinstance(value, dict):
        return {key: filled(each, context) for key, each in value.items()}
    if not isinstance(value, str):
        return value
    if found := re.fullmatch(r"\$\{\{ fromJSON\((.+)\) \}\}", value):
        return json.loads(evaluate(found[1], context))
    return EXPRESSION.sub(lambda found: str(evaluate(found[1], context)), value)


def evaluate(text, context):
    """Return the value of an expression without parentheses."""
    operators = {
        " || ": lambda left, right: left or right,
        " && ": lambda left, right: left and right,
        " == ": lambda left, right: left == right,
        " != ": lambda left, right: left != right,
    }
    for sign, operator in operators.items():
        if sign in text:
            return operator(*(evaluate(side, context) for side in text.split(sign, 1)))
    if text.startswith("!"):
        return not evaluate(text[1:], context)
    if re.fullmatch(r"'[^']*'", text):
        return text[1:-1]
    assert text in context, f"the rehearsal does not know the expression {text}"
    return context[text]
