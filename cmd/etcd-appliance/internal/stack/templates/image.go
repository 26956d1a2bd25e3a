package templates

// Packer is a recipe of https://www.packer.io for a machine image that contains the release.
func Packer() string {
	return renderImage("packer.pkr.hcl", Values{Source: "${var.release}", SHA256: "${var.release_sha256}"})
}

// ImageBuilder is a CloudFormation template with which EC2 Image Builder creates such an image.
func ImageBuilder() string {
	return renderImage("image-builder.yaml", Values{Source: "${Source}", SHA256: "${SourceSha256}"})
}

func renderImage(name string, v Values) string {
	return render(name, map[string]string{"Install": render("image.sh", v.fields())})
}
